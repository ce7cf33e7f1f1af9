# frozen_string_literal: true

require "time"

module Ticketing
  # What an operator sees of a reservation. Values that do not apply to its state are nil.
  class Record
    def initialize(fields) # :nodoc:
      @fields = fields
    end

    # The ID that its client chose.
    def id = @fields["id"]

    # The name of its client, or "-".
    def client = @fields["client"]

    # As Reservation#serial.
    def serial = @fields["serial"].to_s

    # +:waiting+, +:offered+, +:held+ or +:ended+.
    def state = @fields["state"].to_sym

    # The name of the semaphore that it is for.
    def semaphore = @fields["semaphore"]

    # The keys that it holds or waits for; empty for a semaphore.
    def keys = @fields.fetch("keys", [])

    # The Time of its creation.
    def created = Time.iso8601(@fields["created"])

    # The Time of its last request, if there was one since the last election.
    def last_request = time("last_request")

    # Whether an operator has promoted it.
    def promoted? = @fields.fetch("promoted", false)

    # The number of offers that it did not claim.
    def missed_offers = @fields.fetch("missed_offers", 0)

    # The number of waiters ahead, without those who are away.
    def ahead = @fields["ahead"]

    # The estimated wait in seconds.
    def eta = @fields["eta_seconds"]

    # Whether it was passed over or missed an offer. It keeps its rank.
    def away? = @fields.fetch("away", false)

    # Whether it would be passed over now.
    def overdue? = @fields.fetch("overdue", false)

    # The fencing token of its offer or lease.
    def token = @fields["token"]

    # The seconds that were left of its offer or lease.
    def expires_in = @fields["expires_in_seconds"]

    # Why it ended; see Reservation#ended.
    def ended = @fields["ended"]&.to_sym

    # The Time at which it ended.
    def ended_at = time("ended_at")

    # Whether it had been held before it ended.
    def was_held? = @fields.fetch("was_held", false)

    private

    def time(name) = @fields[name]&.then { |text| Time.iso8601(text) }
  end
end
