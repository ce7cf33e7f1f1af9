# frozen_string_literal: true

module Ticketing
  # Runs a client's observer on a thread of its own, so that a slow one cannot delay a renewal or a poll. Safe for threads and forks.
  # It takes no lock, which a +trap+ handler could not.
  class Observer # :nodoc:
    # The most finished calls that wait for the observer. Further ones are dropped.
    MAX_PENDING = 10_000
    # Calls are delivered in batches, which spares each of them a thread switch.
    PERIOD_SECONDS = 0.05
    # How long closing the client waits for the observer.
    FLUSH_SECONDS = 1

    def initialize(callback, context, logger)
      raise InvalidInput, "observer must respond to call" unless callback.respond_to?(:call)
      raise InvalidInput, "observer_context must respond to call" unless context.nil? || context.respond_to?(:call)

      @callback = callback
      @context = context
      @logger = logger
      @warned = {}
      reset
    end

    # Runs on the caller's thread. Interrupts are deferred, or one of them could be taken for a failure of the hook.
    def context
      Thread.handle_interrupt(Exchange::NO_INTERRUPTS) do
        @context&.call
      rescue StandardError, ScriptError => error
        warn_once(:context, "observer_context has failed with #{error.inspect}")
        nil
      end
    end

    def report(observed)
      reset unless @pid == Process.pid # a forked child must not report its parent's calls again
      return warn_once(:backlog, "the observer is #{MAX_PENDING} calls behind, so some calls go unobserved") if @pending.size >= MAX_PENDING

      @pending << observed
      start unless @running
    end

    # Waits briefly until the observer has seen all finished calls.
    def flush
      deadline = Clock.now + FLUSH_SECONDS
      sleep PERIOD_SECONDS while @running && @pid == Process.pid && Clock.now < deadline
    end

    private

    def reset
      @pid = Process.pid
      @pending = []
      @running = false
    end

    # Two callers may each start a thread, which is harmless.
    def start
      return unless Thread.main.alive? # Ruby starts no thread after the exit handlers

      Thread.handle_interrupt(Exchange::NO_INTERRUPTS) do
        @running = true
        Shutdown.thread_with_ensure("observer", -> { hand_over }) { run } # ends after a period without calls
      rescue ThreadError
        @running = false # the next call tries again
      end
    end

    def run
      loop do
        observed = @pending.shift
        break unless observed

        deliver(observed)
        sleep PERIOD_SECONDS if @pending.empty?
      end
    end

    # A call that was reported while this thread was ending has started no other.
    def hand_over
      @running = false
      start unless @pending.empty?
    end

    def deliver(observed)
      @callback.call(observed)
    rescue Exception => error # rubocop:disable Lint/RescueException -- with abort_on_exception, it would reach the main thread
      warn_once(:callback, "the observer has failed with #{error.inspect}")
    end

    def warn_once(topic, message)
      return if @warned[topic]

      @warned[topic] = true
      @logger.warn("ticketing: #{message}; this is logged once")
    rescue IOError, SystemCallError
      nil # a closed log must not fail a call
    end
  end
end
