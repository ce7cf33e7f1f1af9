# frozen_string_literal: true

require "English"

module Ticketing
  # Closes one exchange after the program's last exit handler. An exit handler of our own could run
  # before one that waits for jobs. But Ruby kills the other threads only after the last handler, so
  # this is a thread that closes the exchange when it is killed. The links outlive that kill.
  class Shutdown # :nodoc:
    # How long the exit waits for servers, for all brokers and clients together.
    PATIENCE_SECONDS = 4.0
    # What the first attempt of a release gets even after that: its own server may be healthy.
    LEAST_SECONDS = 0.25
    # What all those attempts get together.
    OVERTIME_SECONDS = 0.4
    # After this long, killed threads that still run are told that the broker is closed.
    UNWIND_SECONDS = 4
    THREAD_PREFIX = "ticketing "
    DEFER_KILL = {Exception => :immediate, Object => :never}.freeze

    @patience = PATIENCE_SECONDS

    def self.least_seconds = (@patience + OVERTIME_SECONDS).clamp(0, LEAST_SECONDS)

    def self.program_runs? = Thread.list.any? { |thread| thread.alive? && !thread.name&.start_with?(THREAD_PREFIX) }

    # Yields the seconds that a wait for a server may take: the end of the +range+, or during the
    # exit what is left of its patience. Quick waits cost none.
    def self.wait(range)
      exiting = !Thread.main.alive? || $ERROR_INFO.is_a?(SystemExit) || $ERROR_INFO.is_a?(SignalException)
      @patience = PATIENCE_SECONDS if !exiting && Thread.current == Thread.main # it has rescued any earlier exit
      return yield range.end unless exiting

      deadline = Clock.now + @patience
      yield @patience.clamp(range)
    ensure
      @patience = [@patience, (deadline - Clock.now).ceil(1)].min if deadline
    end

    # Starts a thread that neither the exit nor Puma takes for one of the program's.
    def self.thread(name, &)
      thread = Thread.new(&)
      thread.name = "#{THREAD_PREFIX}#{name}"
      thread.thread_variable_set(:fork_safe, true)
      thread
    end

    # As ::thread, and calls +last+ after the block, even if the thread is killed before it has run.
    def self.thread_with_ensure(name, last, &block)
      Thread.handle_interrupt(Exchange::NO_INTERRUPTS) do
        thread(name) do
          Thread.handle_interrupt(Object => :immediate) { block.call }
        ensure
          last.call
        end
      end
    end

    # Runs a link's work. Exceptions can end it, but Thread#kill cannot.
    def self.shield(&)
      Thread.current[:ticketing_shielded] = true
      Thread.handle_interrupt(DEFER_KILL, &)
    end

    # Runs the program's code, on any thread. A thread that it started within ::shield would inherit
    # the mask, so that Timeout could not stop its timer, and Ruby would wait for it forever at the
    # exit. Once the exit has begun, no thread can start.
    def self.unshield(&)
      return yield unless Thread.current[:ticketing_shielded] && Thread.main.alive?

      Thread.handle_interrupt(Object => :immediate, &)
    end

    def initialize(exchange)
      @exchange = exchange
      @cancelled = Queue.new
      @thread = Shutdown.thread_with_ensure("shutdown", -> { finish unless @cancelled.closed? }) { @cancelled.pop }
    end

    # Ends the thread, because the exchange has been closed.
    def cancel(deadline)
      @cancelled.close
      @thread.join([deadline - Clock.now, 0].max) unless Thread.current == @thread
    end

    private

    # A program that kills this thread and goes on may still work under its keys, so they stay held.
    def finish
      return if Thread.main.alive?

      await_program(Clock.now + UNWIND_SECONDS)
      @exchange.end_calls # a killed thread may be waiting for a key
      await_program(Clock.now + Terms::LEASE_SECONDS.end) # any thread may use any ticket, and Ruby waits for them anyway
      Shutdown.wait(Shutdown.least_seconds..) { |seconds| @exchange.close(Clock.now + seconds) }
    ensure
      @exchange.members.links.each(&:halt) # Ruby would wait for them forever
    end

    def await_program(deadline)
      sleep Clock.nap(0.001) while Shutdown.program_runs? && Clock.now < deadline
    end
  end
end
