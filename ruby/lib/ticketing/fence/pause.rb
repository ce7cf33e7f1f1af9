# frozen_string_literal: true

module Ticketing
  module Fence
    # Suspends one pool's second connections after repeated timeouts, so that the following orders do not wait too. A race can only
    # repeat the warning. The times are monotonic seconds.
    class Pause # :nodoc:
      SECONDS = 30

      def initialize
        @end = -Float::INFINITY
        @last_timeout = -Float::INFINITY
        @reader = nil
      end

      def on?(now)
        start(now) if now >= @end && @reader&.alive? # or a silent peer would collect readers without a bound
        now < @end
      end

      def note_timeout(now, reader)
        repeated = now < [@last_timeout, @end].max + SECONDS
        @last_timeout = now
        return unless repeated && now >= @end

        start(now)
        @reader = reader
      end

      private

      def start(now)
        @end = now + SECONDS
        (Fence.logger || Kernel).warn("ticketing: the fence's second connection keeps timing out; for #{SECONDS} seconds, the check " \
                                      "of records from before the fence guesses who has changed a row, and can be wrong; load " \
                                      "records after the fence to avoid that")
      end
    end
  end
end
