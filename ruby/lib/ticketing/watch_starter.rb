# frozen_string_literal: true

module Ticketing
  # Starts the threads of watches a little late. A thread costs more than a hold's requests, and most holds end without needing it.
  # Safe for threads and forks.
  class WatchStarter # :nodoc:
    # The longest time for which a watch is put off.
    PERIOD_SECONDS = 0.25
    # A watch is put off only if its first renewal is at least so far away, because computing threads can delay each step.
    LEAST_LEAD_SECONDS = 8

    def initialize
      @lock = Mutex.new
      reset
    end

    # Whether a watch can be put off if its first renewal is due in +lead+ seconds.
    def accepts?(lead) = lead >= LEAST_LEAD_SECONDS && Thread.main.alive?

    # Calls Watch#start within a period, unless the watch is removed first.
    def add(watch)
      @lock.synchronize do
        reset unless @pid == Process.pid # a forked child must not renew its parent's leases
        @watches[watch] = true
        @added = true
        @thread ||= Shutdown.thread_with_ensure("watch starter", -> { hand_over }) { run } # ends after a period without holds
      end
    end

    # Takes no lock, because a +trap+ handler that releases may have interrupted #add.
    def remove(watch)
      @watches.delete(watch)
    end

    private

    def reset
      @pid = Process.pid
      @watches = {}.compare_by_identity
      @thread = nil
    end

    def run
      clear_fiber_storage
      while @added || !@watches.empty?
        @added = false
        sleep PERIOD_SECONDS
        start_all
      end
    end

    # From Ruby 3.2, a thread inherits its creator's. The callbacks of one holder must not see that of another.
    def clear_fiber_storage
      Fiber.current.storage&.each_key { |key| Fiber[key] = nil } if Fiber.method_defined?(:storage)
    end

    # Returns the watches that could not start.
    def start_all
      watches = @watches.keys
      watches.each(&:start)
      watches.select(&:put_off?)
    end

    # However this thread ends, its watches get threads of their own. The exit allows none, so it then does their work itself.
    def hand_over
      @lock.synchronize { @thread = nil }
      Watch.watch_exit(start_all)
    end
  end
end
