# frozen_string_literal: true

# Plays the suite's timelines with the Ruby client, in virtual time and without sockets.

require "json"
require "logger"
require_relative "../../../ruby/lib/ticketing"

# Runs one thread at a time. When that thread sleeps or ends, time jumps to the earliest alarm.
module VirtualTime
  Alarm = Struct.new(:at, :bell)

  @now = 0.0
  @alarms = []

  class << self
    attr_reader :now

    # @rbs (Numeric) -> Alarm
    def alarm(seconds)
      # The microsecond gets a loop that sleeps until a deadline past its rounding errors.
      Alarm.new(@now + seconds + 1e-6, Queue.new).tap { |alarm| @alarms << alarm }
    end

    # @rbs (Alarm) -> void
    def await(alarm)
      ring
      alarm.bell.pop
    end

    # @rbs () -> void
    def ring
      earliest = @alarms.min_by(&:at)
      @alarms.delete(earliest)
      @now = earliest.at
      earliest.bell << true
    end
  end

  # Replaces Kernel#sleep.
  module Sleep
    # @rbs (Numeric) -> void
    def sleep(seconds) = VirtualTime.await(VirtualTime.alarm(seconds))
  end

  # Makes a new thread wait until its creator sleeps.
  module Start
    # @rbs () { () -> void } -> Thread
    def new
      alarm = VirtualTime.alarm(0)
      super() do
        alarm.bell.pop
        yield
      ensure
        VirtualTime.ring
      end
    end
  end

  # A condition variable for one waiter.
  module Condition
    # @rbs (Mutex, Numeric) -> void
    def wait(mutex, seconds)
      @alarm = VirtualTime.alarm(seconds)
      mutex.unlock
      VirtualTime.await(@alarm)
      mutex.lock
    end

    # @rbs () -> void
    def signal
      @alarm&.at = VirtualTime.now
    end
  end
end

# One scoped hold against scripted replies.
class Timeline
  # @rbs (Hash[String, untyped]) -> void
  def initialize(script)
    @script = script
    @events = []
  end

  # @rbs () -> Array[Hash[Symbol, untyped]]
  def play
    client = Ticketing::ReservationClient.new("127.0.0.1:1", logger: Logger.new(nil))
    hold(client)
    sleep @script["linger"]
    client.close
    note("closed")
    @events
  end

  # @rbs (String, String, Numeric) -> Ticketing::Response
  def respond(verb, target, timeout)
    path, query = target.split("?")
    kind = verb == "POST" ? File.basename(path) : verb
    note(kind, wait: query.to_s[/wait=([\d.]+)/, 1].to_f)
    replies = @script["replies"].fetch(kind)
    reply = replies.size > 1 ? replies.shift : replies.first
    sleep [reply["after"], timeout].min
    raise Ticketing::Connection::TimedOut if reply["after"] > timeout

    response(reply)
  end

  private

  def hold(client)
    options = {keys: "a", queue: @script["queue"], idle: @script["idle"].nonzero?, wait: @script["deadline"].nonzero?}.compact
    client.hold(**options) do
      note("held")
      sleep @script["block"]
    end
  rescue Ticketing::Error
    nil # the scenarios check outcomes
  ensure
    note("returned")
  end

  def response(reply)
    advice = "Retry-After: #{reply["retry_after"]}\r\n" unless reply["retry_after"].empty?
    response = Ticketing::Response.new("HTTP/1.1 #{reply["status"]} -\r\n#{advice}\r\n")
    response.body = reply["body"]
    response
  end

  def note(what, wait: 0) = @events << {what: what, at: VirtualTime.now, wait: wait}
end

Object.prepend(VirtualTime::Sleep)
Thread.singleton_class.prepend(VirtualTime::Start)
ConditionVariable.prepend(VirtualTime::Condition)
Ticketing::Clock.singleton_class.prepend(Module.new { def now = VirtualTime.now })

# Each timeline has a process of its own, which ends the client's threads.
$stdin.readlines.each do |line|
  child = fork do
    timeline = Timeline.new(JSON.parse(line))
    Ticketing::Connection.prepend(Module.new do
      def prepare(*) = nil
      define_method(:exchange) { |request, seconds| timeline.respond(*request.split.first(2), seconds) }
    end)
    puts JSON.generate(timeline.play)
    $stdout.flush
    exit!(0)
  end
  _, status = Process.wait2(child)
  abort "a timeline failed: #{line}" unless status.success?
end
