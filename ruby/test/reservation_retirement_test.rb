# frozen_string_literal: true

require_relative "scripted_http"

# Reservation#retire.
class ReservationRetirementTest < Minitest::Test
  parallelize_me!

  def address = @address ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0")).listener("http")
  def client(at = address) = @client ||= keep(Ticketing::ReservationClient.new(at, logger: warnings))
  def warnings = @warnings ||= Said.new
  def workers = clock.list.select { |thread| thread.name == "ticketing retirements" }

  def test_one_thread_releases_each_cart_after_thirty_seconds
    clock.stop
    first, second = %w[a b].map { |key| client.create(keys: key, lease: 600) }
    first.retire
    clock.advance(1)
    second.retire
    assert_equal 1, workers.size
    clock.advance(29)
    wait_until("first release") { first.ended == :released }
    assert_equal({"a" => :free, "b" => :held}, client.lookup(%w[a b]))
    clock.advance(1)
    wait_until("end of the work") { workers.empty? }
    assert_equal :released, second.ended
  end

  def test_neither_a_creation_with_its_id_nor_a_close_waits_for_a_retired_cart
    clock.stop
    client.create(id: "ann", keys: "a", lease: 600).retire
    assert_raises(Ticketing::ReservationError::Conflict) { client.create(id: "ann", keys: "b") }
    client.close
    wait_until("end of the work") { workers.empty? }
    assert_equal %w[a], client.find("ann").keys
  end

  def test_a_short_lease_is_renewed_at_once
    clock.stop
    cart = client.create(keys: "a", lease: 20)
    cart.retire
    assert_operator cart.remaining, :>, 20
  end

  def test_failures_are_retried_in_the_background_and_only_logged
    clock.stop
    replies = [ScriptedHttp.held(5), [403, {}], ScriptedHttp.held(30), [403, {}]]
    server = keep(ScriptedHttp.new { replies.shift })
    cart = client(server.address).create(id: "a", keys: "k")
    assert_nil cart.retire
    wait_until("second renewal") { cart.remaining > 5 }
    clock.advance(30)
    wait_until("end of the work") { workers.empty? }
    assert_equal %w[a a/renew?serial=7 a/renew?serial=7 a?serial=7], (server.requests.map { |request| request.target.split("/", 4).last })
    assert_match(/retired cart a is left to expire/, warnings.join)
  end

  def test_a_hold_cannot_retire
    assert_raises(Ticketing::InvalidInput) { client.hold(keys: "a", &:retire) }
  end

  def test_a_forked_child_releases_only_its_own_carts
    output = ruby(<<~RUBY, address)
      $now = 0.0
      Ticketing::Clock.singleton_class.prepend(Module.new { def now = $now })
      client = Ticketing::ReservationClient.new(ARGV[0])
      parents, childs = %w[a b].map { |key| client.create(keys: key, lease: 900) }
      release = lambda do |cart|
        $now += 30
        sleep 0.02 until cart.ended
        puts client.seat_map(%w[a b]).states
      end
      parents.retire
      child = fork do
        childs.retire
        release.call(childs)
      end
      Process.wait(child)
      release.call(parents)
    RUBY
    assert_equal "hf\nff\n", output
  end

  def test_it_works_in_a_signal_handler_and_during_the_exit
    output = ruby(<<~RUBY, address)
      client = Ticketing::ReservationClient.new(ARGV[0])
      trapped, late = %w[a b].map { |key| client.create(keys: key, lease: 900) }
      started = Queue.new
      Thread.new do
        started << true
        sleep
      ensure
        p late.retire
      end
      started.pop
      trap(:USR1) { p trapped.retire }
      Process.kill(:USR1, Process.pid)
    RUBY
    assert_equal "nil\nnil\n", output
    assert_equal({"a" => :held, "b" => :held}, client.lookup(%w[a b]))
  end
end
