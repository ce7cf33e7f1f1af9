# frozen_string_literal: true

require "time"
require_relative "transport"

module Ticketing
  # Creates and controls semaphores through the admin API, the listener at +ADMIN_BIND+. It is safe for threads and forks.
  #
  #   admin = Ticketing::AdminClient.new("127.0.0.1:5280", token: ENV["TICKETING_ADMIN_TOKEN"])
  #   admin.set_semaphore("door", capacity: 500, rate: "50/s")
  #
  # Calls return the Semaphore, and raise as those of ReservationClient do.
  class AdminClient
    # +token+ is the admin token. The other arguments are as for ReservationClient.new.
    def initialize(addresses, token:, tls: nil, timeout: 15, logger: nil)
      context = TLS.context(tls) { |warning| (logger || Kernel).warn("ticketing: #{warning}") }
      @transport = Transport.new(addresses, Text.secret(token), context, Terms.duration(:timeout, timeout, 0.001..), admin: true)
    end

    # Reads a semaphore, or raises ReservationError::UnknownSemaphore.
    def semaphore(name) = request("GET", name)

    # Creates a semaphore, or changes the given controls.
    #
    # [capacity] the most permits; creation needs it
    # [rate]     such as "50/s", "600/m" or "off"
    # [open_at]  a Time, or a string such as "+10m" or "now"
    # [shuffle]  whether those who arrive before the opening are served in random order
    def set_semaphore(name, capacity: nil, rate: nil, open_at: nil, shuffle: nil)
      open_at = open_at.iso8601(3) if open_at.respond_to?(:iso8601)
      request("PATCH", name, body: {capacity: capacity, rate: rate, open_at: open_at, shuffle: shuffle}.compact)
    end

    # Stops grants. Waiters keep their positions.
    def pause_semaphore(name) = request("POST", name, "/pause")

    # Undoes a pause or a closure.
    def resume_semaphore(name) = request("POST", name, "/resume")

    # Stops grants. Waiters and new requests get ReservationError::Closed with this reason.
    def close_semaphore(name, reason: nil) = request("POST", name, "/close", body: {reason: reason}.compact)

    # Deletes a semaphore and returns nil. Raises ReservationError::Conflict if it has holders or waiters.
    def delete_semaphore(name)
      @transport.request(call("DELETE", name, ""))
      nil
    end

    # Closes the idle connections.
    def close
      @transport.close
      nil
    end

    def inspect = "#<#{self.class} #{@transport.inspect}>" # :nodoc:

    private

    def request(verb, name, action = "", body: nil)
      fields = @transport.request(call(verb, name, action, body: body, expects: Semaphore::FIELDS))
      Semaphore.new(fields)
    end

    # Unlike the path, the query carries every name.
    def call(verb, name, action, **options) = Call.new(verb, "/semaphores/-#{action}", query: {name: Terms.key(name)}, **options)
  end
end
