# frozen_string_literal: true

module Ticketing
  # Watches over one ticket on a thread of its own: has its lease begin anew, if asked to, and says when the key is lost.
  class Watch # :nodoc:
    SHORTEST_PAUSE_SECONDS = 0.01
    RENEW_AGAIN_SECONDS = 1 # after a renewal that has failed
    # Below the server's default STUCK_AFTER: only a renewal shows that the holder of a long lease is alive.
    LONGEST_RENEWAL_PAUSE_SECONDS = 10

    # The exit kills the threads of the +watches+ and ends the renewals, but a holder may still be in an +ensure+.
    def self.watch_exit(watches)
      loop do
        watches = watches.reject(&:finish_exit)
        return if watches.empty?

        sleep SHORTEST_PAUSE_SECONDS
      end
    end

    def initialize(ticket, exchange)
      @ticket = ticket
      @exchange = exchange
      @lock = Mutex.new
      @changed = ConditionVariable.new
      @calls = []
      @renew_from = 0
    end

    def on_lost(&block)
      change { @calls << block }
    end

    def keep_alive(terms)
      # With a third of the spare time gone two more tries fit in.
      spare = [terms.lease - terms.work, 1].max # work that nearly fills the lease must not cause a flood of renewals
      renew_below(terms.lease - [spare / 3.0, LONGEST_RENEWAL_PAUSE_SECONDS].min)
    end

    # Renews whenever less than so many seconds of the lease remain. A WatchStarter may put the thread off.
    def renew_below(seconds, starter = nil)
      return change { @renew_below = seconds } unless starter&.accepts?(@ticket.remaining - seconds)

      @renew_below = seconds
      @pid = Process.pid
      @starter = starter
      starter.add(self)
    end

    # Whether a WatchStarter has yet to start it.
    def put_off? = !@starter.nil?

    # Starts a watch that was put off. If no thread can start, it stays put off.
    def start
      @lock.synchronize { start_thread if put_off? }
    end

    # Returns whether the exit need not watch any longer, and reports a loss first.
    def finish_exit
      return true unless holder_outlasts_main?
      return false if spare.positive?

      @exchange&.exclusively { @exchange.warn("key #{@ticket.key.inspect} was lost during the exit") }
      tell
      true
    end

    def stop
      @stopped = true
      leave_starter
      wake
    end

    # Has it look at the ticket now.
    def wake
      @lock.synchronize { @changed.signal }
    end

    private

    def change
      @lock.synchronize do
        yield
        @changed.signal
        start_thread
      end
    end

    def start_thread
      return if put_off? && @pid != Process.pid # a forked child must not renew its parent's lease

      @thread ||= Shutdown.thread_with_ensure("watch", -> { Watch.watch_exit([self]) }) { run } # ends when the ticket is released or lost
      leave_starter
    rescue ThreadError
      raise unless put_off? # the starter tries again, or watches the exit
    end

    def leave_starter
      @starter&.remove(self)
      @starter = nil
    end

    def run
      until @stopped
        return tell if lost?

        due = renewal_in
        renew if due && due <= 0
        @lock.synchronize { @changed.wait(@lock, pause) unless @stopped }
      end
    end

    def holder_outlasts_main? = !Thread.main.alive? && Shutdown.program_runs? && !@stopped

    # Where nobody wants to hear of it early, the lease can begin anew as long as there is something left of it, and a renewal that
    # is on its way may still come in time by the server's count.
    def lost?
      spare <= 0 && (@calls.any? || !@renewing)
    end

    def spare
      @calls.any? ? @ticket.spare : @ticket.remaining
    end

    # Until the next thing to do: a renewal, or the loss of the key. The end of a renewal wakes the watch.
    def pause
      return Clock.nap(spare.positive? ? spare : Clock::LONGEST_NAP_SECONDS) if @renewing

      Clock.nap([[spare, renewal_in].compact.min, SHORTEST_PAUSE_SECONDS].max)
    end

    # In how long the lease is to begin anew; nil if it is not to, or does already.
    def renewal_in
      [@ticket.remaining - @renew_below, @renew_from - Clock.now].max if @renew_below && !@renewing
    end

    # On a thread of its own: while no server answers, the watch has to see the end of the lease come.
    def renew
      @renewing = true
      Thread.new do # ends after Renewal::SECONDS at the latest
        try_renewal
      ensure
        @renewing = false
        wake
      end
    end

    def try_renewal
      @ticket.renew
    rescue UnsupportedDuration => error
      @renew_below = nil
      @exchange.exclusively { @exchange.warn(error.message) }
    rescue Error
      @renew_from = Clock.now + RENEW_AGAIN_SECONDS # the watch may find the key lost before that
    end

    def tell
      reason = @ticket.remaining.zero? ? "it is no longer held" : format("its lease expires in %.1f s", @ticket.remaining)
      lost = Lost.new("key #{@ticket.key.inspect} is lost: #{reason}; stop the work", key: @ticket.key)
      calls = @lock.synchronize do
        @thread = nil # who asks from now on is told by another one
        @stopped ? [] : @calls.slice!(0..)
      end
      # Each on a thread of its own: one that fails or takes long keeps nobody else from hearing of it in time.
      calls.each { |call| Thread.main.alive? ? Thread.new { call.call(lost) } : call.call(lost) } # the exit starts no thread
    end
  end
end
