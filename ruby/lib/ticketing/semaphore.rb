# frozen_string_literal: true

require "time"

module Ticketing
  # The state of a semaphore, which may be stale.
  class Semaphore
    # The fields that mark a response as a semaphore.
    FIELDS = %w[name state capacity waiting].freeze # :nodoc:

    def initialize(fields) # :nodoc:
      @fields = fields
    end

    # The name that reservations use.
    def name = @fields["name"]

    # +:open+, +:not_open+, +:paused+ or +:closed+.
    def state = @fields["state"].to_sym

    # The most permits that may be held or offered.
    def capacity = @fields["capacity"]

    # The number of held and offered permits.
    def inside = @fields.fetch("inside") { @fields["held"] + @fields["offered"] }

    # The number of waiters.
    def waiting = @fields["waiting"]

    # The Time at which it opens, or nil.
    def open_at = @fields["open_at"]&.then { |text| Time.iso8601(text) }

    # Why it is closed, or nil.
    def reason = @fields["reason"]
  end
end
