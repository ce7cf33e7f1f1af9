# frozen_string_literal: true

module Ticketing
  # Decides when to probe a silent connection and when to give it up. One probe serves all its waiters.
  class Liveness # :nodoc:
    # How long a request may go without a reply before a probe, and a probe before the connection is closed.
    REPLY_SECONDS = 1
    # The probe interval while callers are queued and no reply is due.
    IDLE_SECONDS = 5

    def initialize
      heard(Clock.now)
    end

    def heard(now)
      @heard_at = now
      @expected_since = @probed_at = nil
    end

    # Records that a reply is due.
    def expect(now)
      @expected_since = now if @expected_since.nil?
    end

    def probed(now)
      @probed_at = now
    end

    def probed? = !@probed_at.nil?

    # When to probe or, if #probed?, to give up.
    def due_at
      since = @probed_at || @expected_since
      since ? since + REPLY_SECONDS : @heard_at + IDLE_SECONDS
    end
  end
end
