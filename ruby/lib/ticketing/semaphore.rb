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

    # The operator's text for those who wait, or nil.
    def message = @fields["message"]

    # Whether those who arrive before the opening are served in random order.
    def shuffle? = @fields.fetch("shuffle", false)

    # Whether admissions are held below the rate, because the shop is or was slow.
    def braking? = @fields.fetch("braking", false)

    # The number of waiters that are away, or nil if the server does not say.
    def away = @fields["away"]

    # What became of its reservations: +:arrived+, +:admitted+, +:left+, +:idled_out+, +:missed_out+, +:removed+ and +:passed_over+.
    # This and the values below are nil unless AdminClient has read them and the server knows.
    def funnel = @fields["funnel"]&.transform_keys(&:to_sym)

    # The seconds for which permits have recently been held.
    def visit_time = @fields["visit_seconds"]

    # The estimated seconds until the last waiter that is not away is admitted.
    def drain_time = @fields["drain_seconds"]

    # The number of reservations that a purge has yet to end; nil if none is running.
    def purging = @fields["purging"]
  end
end
