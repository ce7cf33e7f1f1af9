# frozen_string_literal: true

require_relative "support"

# Many waiters and tickets of one broker on the real server. CROWD sets the number of waiters.
class CrowdTest < Minitest::Test
  CROWD = Integer(ENV.fetch("CROWD", 10_000))

  def setup
    @daemon = keep(Programs::Daemon.new(ADMIN_BIND: "127.0.0.1:0"))
    @broker = broker(@daemon.address)
    @exchange = exchange_of(@broker)
  end

  # Starts acquires without a thread for each.
  def submit(keys)
    keys.map.with_index(1) do |key, owner|
      acquire = Ticketing::Acquire.new(@exchange, Ticketing::Terms.new(key, 3600, 250, 0), owner)
      acquire.tap { @exchange.exclusively { @exchange.route(acquire) } }
    end
  end

  def test_a_crowd_queues_in_order_and_every_cancel_is_confirmed
    @broker.acquire("seat", 0, 250, 0)
    waiters = submit(["seat"] * CROWD)
    wait_until("queue", 120) { waiters.last.ahead || waiters.last.over? }
    assert_equal(0, waiters.each_cons(2).count { |first, second| first.place >= second.place })
    cancels = @exchange.exclusively { waiters.map { _1.abandon("cancelled") } }
    assert_equal({cancelled: CROWD}, cancels.map { @exchange.complete(_1, _1.deadline) }.tally)
    wait_until("empty queue") { @daemon.status["waiters"].zero? }
  end

  def test_thousands_of_threads_that_time_out_together_all_return
    @broker.acquire("seat", 0, 250, 0)
    calls = Array.new(3000) { in_thread { @broker.acquire("seat", 2, 30, 0) } }
    calls.each { |call| assert_raises(Ticketing::Timeout, Ticketing::Indeterminate) { call.value } }
    wait_until("empty queue") { @daemon.status["waiters"].zero? }
  end

  def test_close_releases_every_ticket
    submit(Array.new(3000) { "key-#{_1}" }).each { assert_kind_of Ticketing::Acquire::Grant, @exchange.complete(_1, _1.deadline) }
    @broker.close
    assert_equal 0, @broker.unreleased
    wait_until("free keys") { @daemon.status.fetch("keys").zero? }
  end
end
