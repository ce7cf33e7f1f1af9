# frozen_string_literal: true

require_relative "scripted_http"

# What a Reservation reports when a response is late, and when time passes before any thread of the library has looked.
class ReservationLeaseTest < Minitest::Test
  parallelize_me!

  LEASE = 29.5
  DELAY = 2
  WAITING = [202, {id: "a", serial: "7", state: "waiting"}].freeze

  def setup = clock.stop

  # Returns a client with two addresses of one server, so that its first retry needs no pause.
  def client(&respond)
    servers = Array.new(2) { keep(ScriptedHttp.new { |request| request.verb == "DELETE" ? 204 : respond.call(request) }) }
    keep(Ticketing::ReservationClient.new(servers.map(&:address), logger: Said.new))
  end

  def late(response)
    clock.advance(DELAY)
    response
  end

  def assert_ends_in(seconds, reservation, message)
    assert_in_delta seconds, reservation.remaining, 0.001, message
    clock.advance(seconds - 0.1)
    assert_equal [true, false], [reservation.held?, reservation.lost?], message
    clock.advance(0.1)
    assert_equal [0, false, true], [reservation.remaining, reservation.held?, reservation.lost?], message
  end

  CALLS = {
    create: ->(client, _) { client.create(id: "a", keys: "k", lease: 900) },
    cart: ->(client, _) { client.create(keys: "k", lease: 900) },
    permit: ->(client, _) { client.create(semaphore: "door", lease: 900) },
    find: ->(client, _) { client.find("a", serial: 7) },
    poll: ->(_, waiter) { waiter.poll(wait: 5) },
    wait: ->(_, waiter) { waiter.wait(60) },
    renew: ->(_, waiter) { waiter.renew(lease: 900) },
    change: ->(_, waiter) { waiter.change("k") }
  }.freeze

  def test_every_call_counts_its_lease_from_the_send
    CALLS.to_a.product([[], [502]]).each do |(name, call), failures|
      responses = [WAITING, *failures]
      made = client { late(responses.shift || ScriptedHttp.held(LEASE)) }
      reservation = call.call(made, made.find("a"))
      assert_ends_in LEASE - DELAY, reservation, "#{name} after #{failures}"
    end
  end

  def test_the_poll_that_tightens_a_lease_counts_from_its_own_send
    made = client { late(ScriptedHttp.held(9)) }
    made.hold(keys: "k", queue: true) { |held| assert_in_delta 9 - DELAY, held.remaining }
  end

  def test_a_late_automatic_renewal
    responses = [ScriptedHttp.held(LEASE)] * 2
    made = client { responses.empty? ? 502 : late(responses.shift) }
    assert_raises(Ticketing::Lost) do
      made.hold(keys: "k") do |held|
        assert_in_delta LEASE - DELAY, held.remaining
        clock.advance(10)
        wait_until("renewal") { held.remaining > 20 }
        assert_in_delta LEASE - DELAY, held.remaining
        clock.advance(LEASE - DELAY - 1)
        assert_predicate held, :lost?
      end
    end
  end

  def test_each_report_reads_the_clock_itself
    made = client { ScriptedHttp.held(LEASE) }
    {remaining: 0, held?: false, lost?: true}.each do |report, expected|
      cart = made.create(keys: "k")
      clock.advance(LEASE)
      assert_equal expected, cart.public_send(report)
    end
  end

  def test_a_cart_whose_lease_has_passed_is_lost_for_every_later_call
    responses = [ScriptedHttp.held(LEASE)] * 2
    made = client { responses.shift || [404, {code: "not_found"}] }
    watched, awaited = Array.new(2) { made.create(keys: "k") }
    clock.advance(LEASE)
    told = Queue.new
    watched.on_lost { |lost| told << lost }
    assert_kind_of Ticketing::Lost, told.pop
    watched.release
    assert_equal :lost, watched.state
    assert_raises(Ticketing::ReservationError::NotFound) { awaited.wait(60) }
  end

  # The release reveals nothing.
  def test_the_end_of_a_block_reads_the_clock_itself
    made = client { |request| request.verb == "PUT" ? ScriptedHttp.held(LEASE) : 502 }
    assert_raises(Ticketing::Lost) { made.hold(keys: "k") { clock.advance(LEASE) } }
  end
end
