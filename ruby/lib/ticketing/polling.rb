# frozen_string_literal: true

require_relative "poll_backoff"

module Ticketing
  # How a Reservation paces its polls while it waits, and what it remembers of an outage.
  module Polling # :nodoc:
    private

    def timeout_error(seconds)
      kind = @unreachable ? NotConnected : Timeout
      kind.new(["reservation #{id} was not granted within #{seconds} s", *@outage].join(": "))
    end

    # Polls once, and returns when the next poll is due.
    def poll_until(departure)
      deadline = departure.deadline
      parks = state == :waiting && @outage.nil?
      interval = parks ? poll_after.clamp(Reservation::DEFAULT_POLL_SECONDS, Reservation::LONGEST_POLL_SECONDS) : 0
      poll = departure.long_poll(interval)
      call = waiting_call(deadline, **poll)
      # The claim time sets no limit, because it counts from the expected poll.
      @backoff = PollBackoff.new(interval, @terms[:idle_seconds] || Reservation::DEFAULT_TIMES[:idle_seconds]) if @outage.nil?
      call.backoff = @backoff
      perform(call)
      @outage = @unreachable = nil
      tighten_lease(call.sent_at, deadline)
      next_poll_at(call, poll[:leave] ? poll[:wait] : interval).clamp(..deadline)
    rescue NotConnected, Indeterminate, ReservationError::Busy, ReservationError::Upgrading => error
      raise if error.is_a?(UntrustedServer)

      @outage = error.message
      # The deadline can cut off the only attempt of a poll that a healthy server was about to answer.
      @unreachable = !error.is_a?(ReservationError) && (@unreachable || call.attempts > 1)
      pause = error.is_a?(ReservationError::Upgrading) ? Reservation::DEFAULT_POLL_SECONDS : Reservation::SPACING_SECONDS
      [Clock.now + pause, deadline].min
    end

    # A loaded server may respond early. A retry always does, because it has no long poll.
    def next_poll_at(call, interval)
      rested_at = call.attempts == 1 ? [call.sent_at + interval, Clock.now + poll_after].min : 0
      [rested_at, call.sent_at + Reservation::SPACING_SECONDS].max
    end
  end
end
