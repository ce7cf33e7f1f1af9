# frozen_string_literal: true

module Ticketing
  # Keeps the sold carts of one ReservationClient until no pick can have their seats among its candidates, and then releases them.
  # Unlike with Cleanup, nothing waits for this work: neither a creation with the same ID, nor a close, nor the exit.
  class Retirements # :nodoc:
    # Covers a list of sold seats that is 10 s old, and the retries of a pick.
    KEEP_SECONDS = 30
    # How long the caller waits for a renewal. The program may be about to exit.
    GRACE_SECONDS = 1
    # A job is retried for so long after it is due, which bounds the queue during an outage.
    RETRY_SECONDS = 15

    # The +step+ is +:renew+ or +:release+.
    Job = Struct.new(:cart, :step, :due)

    def initialize(cleanup)
      @cleanup = cleanup
      @lock = Mutex.new
      reset
    end

    def retire(cart)
      failure = perform(cart, :renew, GRACE_SECONDS) if cart.remaining < KEEP_SECONDS
      Trap.escape(@lock) do
        add(Job.new(cart, :renew, Clock.now)) if failure
        add(Job.new(cart, :release, Clock.now + KEEP_SECONDS))
      end
    end

    # Leaves the carts to expire.
    def clear
      Trap.escape(@lock) { exclusively { @jobs.clear } }
    end

    private

    def reset
      @pid = Process.pid
      @jobs = [] # the earliest first
      @thread = nil
    end

    def exclusively
      @lock.synchronize do
        reset unless @pid == Process.pid # a forked child leaves its parent's carts to the parent
        yield
      end
    end

    def add(job)
      exclusively do
        @jobs.insert(@jobs.bsearch_index { |other| other.due > job.due } || @jobs.size, job)
        @thread = Shutdown.thread_with_ensure("retirements", -> {}) { work } unless @thread&.alive? # ends with the jobs, or at the exit
      end
    rescue ThreadError
      nil # Ruby starts no thread after the exit handlers, so the cart expires
    end

    def work
      loop do
        job = exclusively { next_job }
        break unless job

        job.is_a?(Job) ? run(job) : sleep(Clock.nap(job))
      end
    end

    # Returns a job that is due, or the seconds until the next, or nil to dismiss the thread.
    def next_job
      if @jobs.empty?
        @thread = nil
        return
      end
      seconds = @jobs.first.due - Clock.now
      seconds.positive? ? seconds : @jobs.shift
    end

    def run(job)
      seconds = job.due + RETRY_SECONDS - Clock.now
      return unless Call::TIMEOUT_SECONDS.cover?(seconds)

      failure = perform(job.cart, job.step, seconds)
      @cleanup.warn("the retired cart #{job.cart.id} is left to expire: #{failure.message}") if failure
    end

    # Returns the error of the step, unless the cart is gone.
    def perform(cart, step, seconds)
      return unless cart.state == :held

      step == :renew ? cart.renew(lease: KEEP_SECONDS, timeout: seconds) : cart.release(timeout: seconds)
      nil
    rescue Error => error
      error unless error.is_a?(ReservationError::NotFound)
    end
  end
end
