# frozen_string_literal: true

module Ticketing
  # Lets a crowd of callers whose wait has run out return a few at a time, in order.
  #
  # Ruby runs its ready threads in turn. If thousands time out and retry at once, every step of a holder or a link waits for
  # all of them, so that no key changes hands and still more waits run out. Here each caller sleeps until the one WIDTH places
  # ahead has run. So at most WIDTH of them are ready to run, and they return as fast as the process has time for them.
  class Turnstile # :nodoc:
    WIDTH = 32
    # Nobody is held back until so many others have timed out within CROWD_SECONDS.
    CROWD_CALLERS = 1024
    CROWD_SECONDS = 4
    # How long a caller who has nobody to wait for makes way for other threads. Thread.pass would not do so for fibers.
    YIELD_SECONDS = 0.001
    # The longest that a caller is held back.
    MAX_SECONDS = 3

    # The passage of one caller.
    class Turn
      attr_reader :begun_at

      def initialize
        @begun_at = Clock.now
        @lock = Mutex.new
        @ended = ConditionVariable.new
        @over = false
      end

      def over? = @over

      def finish
        @lock.synchronize { @over = true }
        @ended.signal
      end

      # Sleeps until the turn is over, for MAX_SECONDS at most.
      def await
        till = Clock.now + MAX_SECONDS
        @lock.synchronize do
          Clock.wait(@ended, @lock, Clock.nap(till - Clock.now, MAX_SECONDS)) until @over || Clock.now >= till
        end
      end
    end

    def initialize
      @lock = Mutex.new
      @latest = [] # the last CROWD_CALLERS turns
    end

    # Returns when it is the caller's turn. The caller must hold no lock of the library, and have no request under way.
    def pass
      turn = Turn.new
      ahead = line_up(turn)
      return if ahead.nil?

      ahead.over? ? sleep(YIELD_SECONDS) : ahead.await
    ensure
      turn&.finish
    end

    private

    # Returns the turn that is WIDTH places ahead, or nil if there is no crowd.
    def line_up(turn)
      @lock.synchronize do
        @latest.push(turn)
        next if @latest.size <= CROWD_CALLERS

        oldest = @latest.shift
        @latest[-1 - WIDTH] if turn.begun_at - oldest.begun_at < CROWD_SECONDS
      end
    end
  end
end
