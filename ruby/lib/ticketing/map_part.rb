# frozen_string_literal: true

require "json"
require_relative "time_limit"

module Ticketing
  # As many keys of a SeatMap as fit into one request, with the ID under which the leader keeps them. Any ID that a response has
  # named for these keys will do, so threads need no lock.
  class MapPart # :nodoc:
    # Of the keys in JSON. A server accepts a body of 1 MiB.
    MAX_BYTES = 900_000
    FIELDS = %w[id states].freeze

    # Equal lists give equal parts, so all processes of a shop share their maps on the leader.
    def self.split(transport, keys)
      return [] if keys.empty?

      pieces = JSON.generate(keys).bytesize.fdiv(MAX_BYTES).ceil
      return [new(transport, keys)] if pieces == 1

      keys.each_slice(keys.size.fdiv(pieces).ceil).flat_map { |piece| split(transport, piece) }
    end

    def initialize(transport, keys)
      @transport = transport
      @keys = keys
      @path = nil
    end

    def read(limit) = read_by_id(limit) || post(limit)

    private

    def read_by_id(limit)
      @path && letters(@transport.request(Call.new("GET", @path, expects: FIELDS, timeout: limit.left)))
    rescue ReservationError => error
      raise unless error.code == "unknown_map"
    end

    def post(limit)
      fields = @transport.request(Call.new("POST", "/v1/maps", body: {keys: @keys}, expects: FIELDS, timeout: limit.left))
      states = letters(fields)
      @path = "/v1/maps/#{Call.segment(fields["id"].to_s)}"
      states
    end

    def letters(fields)
      states = fields["states"]
      return states if states.is_a?(String) && states.bytesize == @keys.size

      raise ReservationError, "unexpected response: it does not have one state for each of #{@keys.size} keys"
    end
  end
end
