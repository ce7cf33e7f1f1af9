# frozen_string_literal: true

module Ticketing
  # The end of a wait, and when a scoped hold leaves its queue. Times are in seconds.
  #
  # In an overloaded queue, the first waiter is the one whose time is just ending. If it left only at its deadline, every grant would
  # cross its DELETE. So the server ends the wait, early enough for a last grant to arrive.
  class Departure # :nodoc:
    # How long before its deadline a hold leaves. A short wait uses a tenth of its length.
    MAX_MARGIN_SECONDS = 0.25

    attr_reader :deadline

    # Unless it +leaves+, the waiter keeps its position after the +wait+.
    def initialize(wait, leaves: true)
      @deadline = Clock.now + wait
      @margin = [wait / 10.0, MAX_MARGIN_SECONDS].min
      @leaves = leaves
    end

    # Returns the +wait+ and +leave+ of a Call that would poll for +interval+. It is the last poll if it would end after the margin
    # begins, or too shortly before that for another.
    def long_poll(interval)
      left = @deadline - Clock.now
      until_margin = (left - @margin).round(3)
      longest = [interval + MAX_MARGIN_SECONDS, Reservation::LONGEST_POLL_SECONDS].min
      last = @leaves && interval.positive? && until_margin.positive? && until_margin <= longest
      {wait: last ? until_margin : (left - Reservation::REPLY_SECONDS).clamp(0, interval), leave: last}
    end

    # Whether a NotFound says that the server has ended the wait. The second margin allows for a server whose clock is fast.
    def explains?(error) = error.ended != :removed && Clock.now >= @deadline - 2 * @margin

    # Raises Timeout at the deadline, because callers expect it no earlier.
    def time_out
      sleep Clock.nap(@deadline - Clock.now) while Clock.now < @deadline
      raise Timeout, "the reservation was not granted in time"
    end
  end
end
