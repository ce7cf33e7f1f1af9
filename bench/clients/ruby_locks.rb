# frozen_string_literal: true

# Acquires and releases uncontended keys with a block of TicketBroker#acquire or with a lock on redis-rb, as main.go orders.

require "redis"
require "securerandom"
require_relative "../../ruby/lib/ticketing"

LEASE_SECONDS = 30

# The lock that Redis documents for one server: SET NX with a random value, and a script that deletes only that value.
class RedisLock
  RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end'

  # @rbs (String) -> void
  def initialize(address)
    @redis = Redis.new(url: "redis://#{address}", reconnect_attempts: 10, reconnect_delay: 0.1) # the server may still be starting
    @release = @redis.script(:load, RELEASE)
  end

  # @rbs (String) { () -> void } -> void
  def hold(key)
    value = SecureRandom.hex
    raise "#{key} is taken" unless @redis.set(key, value, nx: true, ex: LEASE_SECONDS)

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

broker = Ticketing::TicketBroker.connect(ARGV.fetch(0)).wait_ready(10)
peers = Hash.new { |locks, key| locks[key] = RedisLock.new(ARGV.fetch(1)) }
locks = {
  "ticketing" => ->(key, &work) { broker.acquire(key, 5, LEASE_SECONDS, 1, &work) },
  "redis" => ->(key, &work) { peers[key].hold(key, &work) }
}

$stdout.sync = true
$stdin.each_line do |order|
  side, callers, seconds = order.split
  started = now
  cpu = cpu_time
  till = started + Float(seconds)
  threads = Array.new(Integer(callers)) do |number|
    Thread.new("seat-#{number}") do |key| # ends at till
      pairs = 0
      locks.fetch(side).call(key) { pairs += 1 } while now < till
      pairs
    end
  end
  puts [threads.sum(&:value), now - started, cpu_time - cpu].join(" ")
end
