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
ROW_SEATS = 40
CANDIDATES = (Array.new(12 * ROW_SEATS) { |i| "map-#{i}" } + Array.new(13 * ROW_SEATS) { |i| "pick-#{i}" }).freeze
ROWS = CANDIDATES.each_slice(ROW_SEATS).to_a.freeze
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

  # @rbs () -> void
  def pick = @client.create(pick: CART.size, from: ROWS, id: SecureRandom.hex, lease: LEASE_SECONDS).release

  # Returns a lambda that counts the free seats.
  # @rbs (Array[String]) -> ^() -> Integer
  def seat_map(seats)
    hall = @client.seat_map(seats)
    -> { hall.states.count("f") }
  end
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

  # @rbs () -> void
  def pick
    owner = SecureRandom.hex
    first = @redis.evalsha(ENV.fetch("PICK"), keys: CANDIDATES, argv: [owner]) - 1
    evaluate([ENV.fetch("RELEASE_CART")], CANDIDATES[first, CART.size], owner)
  end

  # @rbs (Array[String]) -> ^() -> Integer
  def seat_map(seats) = -> { @redis.mget(seats).count(nil) }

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

MAPS = Hash.new { |known, (client, seats)| known[[client, seats]] = client.seat_map(Array.new(seats) { |i| "map-#{i}" }) }

# @rbs (untyped, Integer) -> void
def check_map(client, seats)
  raise "the seat map is wrong" unless MAPS[[client, seats]].call == seats / 2
end

# @rbs (untyped, String, String, Array[Float]) -> void
def operate(client, operation, key, instants)
  case operation
  when "hold" then client.hold(key) { nil }
  when "hot" then hold_hot_key(client, instants)
  when "cart" then client.cart
  when "permit" then client.permit
  when "pick" then client.pick
  else check_map(client, Integer(operation.delete_prefix("map-")))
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
