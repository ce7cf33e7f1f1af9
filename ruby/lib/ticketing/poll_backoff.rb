# frozen_string_literal: true

module Ticketing
  # Spreads the retries of a waiter over an outage, which may span many calls. Times are in seconds.
  class PollBackoff # :nodoc:
    JITTER = ((2 / 3.0)..1.0)
    # The longest idle time that is too short to spend on a backoff.
    SHORT_IDLE_SECONDS = 10

    def initialize(interval, idle)
      @limit = [interval, idle / 4.0].min
      @delay = idle <= SHORT_IDLE_SECONDS ? idle : 0
    end

    # Returns the earliest start of the attempt after a failed one that began at +sent_at+.
    def retry_at(sent_at)
      first_failure = @first_failure ||= Clock.now
      outage = Clock.now - first_failure
      return sent_at if outage < @delay

      spacing = [outage / 2, @limit].min
      sent_at + spacing * rand(JITTER)
    end
  end
end
