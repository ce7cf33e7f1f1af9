# frozen_string_literal: true

module Ticketing
  # The end of a wait, and when a scoped hold leaves its queue. Times are in seconds.
  #
  # In an overloaded queue, the first waiter is the one whose time is just ending. If it left with a DELETE, every grant would
  # cross that DELETE. So the server ends the wait.
  class Departure # :nodoc:
    # A poll grows by up to this much, because another might not start in time.
    MAX_STRETCH_SECONDS = 0.25
    # How early a server with a fast clock may end the wait.
    CLOCK_ERROR_SECONDS = 0.1

    attr_reader :deadline

    # Unless it +leaves+, the waiter keeps its position after the +wait+.
    def initialize(wait, leaves: true)
      @deadline = Clock.now + wait
      @leaves = leaves
    end

    # Returns the +wait+ and +leave+ of a Call that would poll for +interval+. It is the last poll if it would end at the
    # deadline, or too shortly before that for another.
    def long_poll(interval)
      left = (@deadline - Clock.now).round(3)
      longest = [interval + MAX_STRETCH_SECONDS, Reservation::LONGEST_POLL_SECONDS].min
      last = @leaves && interval.positive? && left.positive? && left <= longest
      {wait: last ? left : (left - Reservation::REPLY_SECONDS).clamp(0, interval), leave: last}
    end

    # Whether a NotFound says that the server has ended the wait.
    def explains?(error) = error.ended != :removed && Clock.now >= @deadline - CLOCK_ERROR_SECONDS

    # Raises Timeout at the deadline, because callers expect it no earlier.
    def time_out
      sleep Clock.nap(@deadline - Clock.now) while Clock.now < @deadline
      raise Timeout, "the reservation was not granted in time"
    end
  end
end
