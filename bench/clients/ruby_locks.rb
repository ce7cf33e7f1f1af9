# frozen_string_literal: true

# Acquires and releases keys with a block of TicketBroker#acquire or with a lock on redis-rb, as driver.go orders.

require "json"
require "redis"
require "securerandom"
require_relative "../../ruby/lib/ticketing"

LEASE_SECONDS = 30

# The lock that Redis documents for one server: SET NX with a random value, and a script that deletes only that value.
class RedisLock
  RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end'

  # @rbs (String) -> void
  def initialize(address)
    @redis = Redis.new(url: "redis://#{address}")
    @release = @redis.script(:load, RELEASE)
  end

  # @rbs (String, Float) { () -> void } -> void
  def hold(key, poll_seconds)
    value = SecureRandom.hex
    sleep(poll_seconds) until @redis.set(key, value, nx: true, ex: LEASE_SECONDS)

    begin
      yield
    ensure
      @redis.evalsha(@release, keys: [key], argv: [value])
    end
  end
end

# @rbs () -> Float
def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

# @rbs () -> Float
def cpu_time = Process.clock_gettime(Process::CLOCK_PROCESS_CPUTIME_ID)

# @rbs (Proc, Integer, Float) -> Hash[Symbol, Numeric]
def on_own_keys(lock, callers, till)
  started = now
  cpu = cpu_time
  threads = Array.new(callers) do |number|
    Thread.new("seat-#{number}") do |key| # ends at till
      pairs = 0
      lock.call(key, 0.0) { pairs += 1 } while now < till
      pairs
    end
  end
  {pairs: threads.sum(&:value), seconds: now - started, cpu_seconds: cpu_time - cpu}
end

# @rbs (Proc, Hash[String, Float], Float) -> Array[Hash[Symbol, Float]]
def on_hot_key(lock, times, till)
  holds = []
  while (called = now) < till
    lock.call("hot", times.fetch("poll")) do
      granted = now
      sleep(times.fetch("work"))
      holds << {called: called, granted: granted, done: now}
    end
    sleep(times.fetch("pause"))
  end
  holds
end

broker = Ticketing::TicketBroker.connect(ARGV.fetch(0)).wait_ready(10)
peers = Hash.new { |locks, key| locks[key] = RedisLock.new(ARGV.fetch(1)) }
locks = {
  "ticketing" => ->(key, _poll_seconds, &work) { broker.acquire(key, 5, LEASE_SECONDS, 1, &work) },
  "redis" => ->(key, poll_seconds, &work) { peers[key].hold(key, poll_seconds, &work) }
}

$stdout.sync = true
$stdin.each_line do |line|
  order = JSON.parse(line)
  lock = locks.fetch(order.fetch("side"))
  till = now + order.fetch("seconds")
  answer = order["hot"] ? on_hot_key(lock, order["hot"], till) : on_own_keys(lock, order.fetch("callers"), till)
  puts JSON.generate(answer)
end
