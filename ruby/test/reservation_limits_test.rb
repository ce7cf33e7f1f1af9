# frozen_string_literal: true

require_relative "support"

# The options +wait+ and +max_wait+, and the end of a lease, with the real server.
class ReservationLimitsTest < Minitest::Test
  parallelize_me!

  ADMIN_TOKEN = "admin-token-of-the-tests"

  def daemon = @daemon ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", ADMIN_BIND: "127.0.0.1:0", ADMIN_TOKEN: ADMIN_TOKEN))
  def client = keep(Ticketing::ReservationClient.new(daemon.listener("http")))
  def admin = keep(Ticketing::AdminClient.new(daemon.listener("admin"), token: ADMIN_TOKEN))

  def test_a_refusal_is_a_timeout_that_only_holds_with_random_ids_repeat
    clock.stop
    made = client
    admin.set_semaphore("door", capacity: 9, open_at: "+1h")
    refusal = assert_raises(Ticketing::WaitTooLong) { made.hold(semaphore: "door", max_wait: 10) { flunk } }
    assert_kind_of Ticketing::Timeout, refusal
    assert_operator refusal.retry_after, :>, 3000
    assert_raises(Ticketing::WaitTooLong) { made.create(semaphore: "door", max_wait: 0.001) }

    admin.set_semaphore("door", open_at: "now")
    repeated = assert_raises(Ticketing::WaitTooLong) { made.hold(semaphore: "door", max_wait: 10) { flunk } }
    assert_equal refusal.retry_after, repeated.retry_after
    assert_raises(Ticketing::ReservationError::UnknownSemaphore) { made.hold(semaphore: "gate", max_wait: 10) { flunk } }
    assert made.create(semaphore: "door", max_wait: 10).wait(600)
    [{}, {max_wait: 10.5}, {max_wait: 10, id: "a"}].each { |options| assert made.hold(semaphore: "door", **options, &:held?) }
    clock.advance(1)
    assert made.hold(semaphore: "door", max_wait: 10, &:held?)
  end

  def test_a_repeated_refusal_lets_other_threads_run
    clock.stop
    made = client
    admin.set_semaphore("door", capacity: 9, open_at: "+1h")
    buy = -> { assert_raises(Ticketing::WaitTooLong) { made.hold(semaphore: "door", max_wait: 10) { flunk } } }
    buy.call
    buyer = in_thread { loop(&buy) }
    wait_until("pause") { buyer.status == "sleep" }
  end

  def test_only_a_hold_is_lost_before_its_lease_ends
    clock.stop
    losses = Queue.new
    cart = client.create(keys: "cart", lease: 600)
    assert_raises(Ticketing::Lost) do
      client.hold(keys: "a", lease: 600) do |held|
        held.on_lost { losses << _1 }
        daemon.stop(:KILL)
        clock.advance(598.9)
        refute_predicate held, :lost?
        clock.advance(0.2)
        assert_predicate held, :lost?
        wait_until("loss") { !losses.empty? }
      ensure
        clock.run(20) # ends the release of a hold that is not lost
      end
    end
    assert_match(/expires in 0.9 s/, losses.pop.message)
    refute_predicate cart, :lost?
  end

  def test_max_wait_needs_a_semaphore_and_a_valid_time
    assert_raises(Ticketing::InvalidInput) { client.create(keys: "a", max_wait: 1) }
    [0, -1, 604_801, Float::NAN].each do |seconds|
      error = assert_raises(Ticketing::InvalidInput) { client.hold(semaphore: "door", max_wait: seconds) { flunk } }
      assert_match(/\Amax_wait is/, error.message)
    end
  end

  def test_the_shortest_waits_get_a_free_key
    clock.stop
    [0, 0.0001, 0.001, 0.05].each { |wait| assert client.hold(keys: "a#{wait}", queue: true, wait: wait, &:held?) }
  end
end
