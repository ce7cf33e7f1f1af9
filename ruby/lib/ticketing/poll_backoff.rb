# frozen_string_literal: true

module Ticketing
  # Spreads the retries of a waiter over an outage, which may span many calls. Times are in seconds.
  class PollBackoff # :nodoc:
    JITTER = ((2 / 3.0)..1.0)

    def initialize(limit)
      @limit = limit
    end

    # Returns the earliest start of the attempt after a failed one that began at +sent_at+.
    def retry_at(sent_at)
      first_failure = @first_failure ||= Clock.now
      spacing = [(Clock.now - first_failure) / 2, @limit].min
      sent_at + spacing * rand(JITTER)
    end
  end
end
