# frozen_string_literal: true

# The time that one test's clients see. Threads inherit their ThreadGroup, so parallel tests have separate clocks.
#
# A running clock follows a ticker thread, so it slows down with an overloaded machine instead of expiring timeouts. A stopped
# clock moves only by #advance: a call that returns while it stands at the deadline has not overrun it.
class VirtualClock < ThreadGroup
  TICK_SECONDS = 0.02

  def initialize
    super
    @now = 1000.0
    @rate = 1
    @lock = Mutex.new
    @ticker = Thread.new { loop { tick } } # until #leave
    add(Thread.current)
  end

  # After #leave it follows real time, so that a thread which a failed test has left behind reaches its deadlines.
  def now = @left_at ? @now + Process.clock_gettime(Process::CLOCK_MONOTONIC) - @left_at : @now

  def run(rate = 1) = @lock.synchronize { @rate = rate }
  def stop = run(0)

  # The microsecond absorbs rounding errors.
  def advance(seconds) = @lock.synchronize { @now += seconds + 1e-6 }

  # How often sleeping threads read the clock: less often when there are hundreds.
  def poll_seconds = TICK_SECONDS * (1.5 + list.size / 20)

  def leave
    ThreadGroup::Default.add(Thread.current)
    @ticker.kill.join
    @left_at = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end

  def tick
    sleep TICK_SECONDS
    @lock.synchronize { @now += @rate * TICK_SECONDS }
  end

  module Override
    def now = Thread.current.group.is_a?(VirtualClock) ? Thread.current.group.now : super
    def nap(*) = Thread.current.group.is_a?(VirtualClock) ? Thread.current.group.poll_seconds : super
  end
  Ticketing::Clock.singleton_class.prepend(Override)
end
