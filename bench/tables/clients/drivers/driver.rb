# frozen_string_literal: true

# The Ruby driver of bench/tables/clients. ../turn/turn.go describes its input and output.

require "redis"
require "securerandom"
require_relative "../../../../ruby/lib/ticketing"

LEASE_SECONDS = 30
WORK_SECONDS = 0.001
PAUSE_SECONDS = 0.002
POLL_SECONDS = 0.1
SEMAPHORE = "checkout"
CART = Array.new(4) { |i| "cart-#{i}" }.freeze
SEATS = Array.new(1000) { |i| "map-#{i}" }.freeze
TOKEN = ENV.fetch("TICKETING_CLIENT_TOKEN")

# Ends the driver when a release fails, which our clients only log.
module ExitAtWarning
  # @rbs (String) -> void
  def self.warn(message)
    Kernel.warn(message)
    exit!(1)
  end
end

# Our client of the HTTP API, which all threads share.
class OverHttp
  # @rbs (String) -> void
  def initialize(address)
    @client = Ticketing::ReservationClient.new(address, token: TOKEN, logger: ExitAtWarning)
  end

  # @rbs (String) { () -> void } -> void
  def hold(key, &) = @client.hold(keys: [key], queue: true, lease: LEASE_SECONDS, &)

  # @rbs () -> void
  def cart = @client.create(keys: CART, lease: LEASE_SECONDS).release

  # @rbs () -> void
  def permit = @client.hold(semaphore: SEMAPHORE, lease: LEASE_SECONDS, raise_if_lost: true) { nil }

  # @rbs () -> Hash[String, Symbol]
  def states = @client.lookup(SEATS)
end

# Our client of the lock protocol, which all threads share.
class OverLockProtocol
  # @rbs (String) -> void
  def initialize(address)
    @broker = Ticketing::TicketBroker.connect(address, token: TOKEN).wait_ready(LEASE_SECONDS)
  end

  # @rbs (String) { () -> void } -> void
  def hold(key, &) = @broker.acquire(key, LEASE_SECONDS, LEASE_SECONDS, 1, &)
end

# One thread's connection, with the lock that Redis documents: SET NX with a random value, and a script that deletes only that value.
class OnRedis
  RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end'

  # @rbs (String) -> void
  def initialize(address)
    @redis = Redis.new(url: "redis://#{address}", password: TOKEN, timeout: LEASE_SECONDS)
    @release = @redis.script(:load, RELEASE)
  end

  # @rbs (String) { () -> void } -> void
  def hold(key)
    owner = SecureRandom.hex
    sleep(POLL_SECONDS) until @redis.set(key, owner, nx: true, ex: LEASE_SECONDS)
    yield
    evaluate([@release], [key], owner)
  end

  # @rbs () -> void
  def cart = evaluate(ENV.values_at("TAKE_CART", "RELEASE_CART"), CART, SecureRandom.hex)

  # @rbs () -> void
  def permit = evaluate(ENV.values_at("TAKE_PERMIT", "RELEASE_PERMIT"), [SEMAPHORE], SecureRandom.hex)

  # @rbs () -> Hash[String, Symbol]
  def states = @redis.mapped_mget(*SEATS).transform_values { |owner| owner ? :held : :free }

  private

  # @rbs (Array[String], Array[String], String) -> void
  def evaluate(scripts, keys, owner)
    scripts.each do |script|
      raise "a script has refused" unless @redis.evalsha(script, keys: keys, argv: [owner]) == 1
    end
  end
end

# @rbs () -> Float
def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

# @rbs (untyped, Array[Float]) -> void
def hold_hot_key(client, instants)
  called = now
  client.hold("hot") do
    granted = now
    sleep(WORK_SECONDS)
    instants.push(called, granted, now)
  end
  sleep(PAUSE_SECONDS)
end

# @rbs (untyped, String, String, Array[Float]) -> void
def operate(client, operation, key, instants)
  case operation
  when "hold" then client.hold(key) { nil }
  when "hot" then hold_hot_key(client, instants)
  when "cart" then client.cart
  when "permit" then client.permit
  else raise "the seat map is wrong" unless client.states.values.count(:held) == SEATS.size / 2
  end
end

# @rbs (Array[untyped], String, Float) -> Array[Numeric]
def take_turn(clients, operation, till)
  instants = []
  threads = clients.each_with_index.map do |client, number|
    Thread.new("seat-#{number}") do |key| # ends at till
      count = 0
      while count.zero? || now < till
        operate(client, operation, key, instants)
        count += 1
      end
      count
    end
  end
  [threads.sum(&:value), *instants]
end

library = {"http" => OverHttp, "protocol" => OverLockProtocol, "redis" => OnRedis}.fetch(ARGV.fetch(0))
connected = Hash.new { |known, (address, number)| known[[address, number]] = library.new(address) }
$stdout.sync = true
$stdin.each_line do |order|
  operation, callers, seconds, address = order.split
  clients = Array.new(Integer(callers)) { |number| connected[[address, library == OnRedis ? number : 0]] }
  puts take_turn(clients, operation, now + Float(seconds)).join(" ")
end
