# frozen_string_literal: true

require_relative "support"

# What only a server that knows places can do, with the real one.
class PlacesTest < Minitest::Test
  parallelize_me!

  def start(**settings)
    broker(keep(Programs::Daemon.new(**settings)).address)
  end

  # Waits in the queue on a thread of its own. Returns once the server has said so.
  def queue(made, key, wait, lease, work = 0, **options)
    queued = Queue.new
    call = keep(Thread.new { made.acquire(key, wait, lease, work, on_position: queued.method(:<<), **options) })
    call.report_on_exception = false
    queued.pop
    call
  end

  def sessions(made)
    made.instance_variable_get(:@exchange).members.sessions.dup
  end

  # Ends the broker's connections as a broken network would, and waits until who queued on them queues again.
  def cut(made)
    before = sessions(made)
    before.each { |session| session.instance_variable_get(:@channel).instance_variable_get(:@socket).shutdown }
    wait_until("return to the queue") do
      (sessions(made) - before).any? { |session| session.instance_variable_get(:@acquires).values.any? { _1.instance_variable_get(:@queued) } }
    end
  end

  def test_a_wait_goes_on_after_a_lost_connection_at_its_place
    address = keep(Programs::Daemon.new).address
    first, second = Array.new(2) { broker(address) }
    ticket = first.acquire("seat", 0, 250, 0)
    early = queue(second, "seat", 250, 250)
    late = queue(first, "seat", 250, 250)
    cut(second)
    ticket.release
    got = early.value
    assert_operator got.token, :>, ticket.token
    got.release
    assert_operator late.value.token, :>, got.token
  end

  def test_a_wait_that_is_longer_than_the_lease
    made = start
    made.acquire("seat", 0, 3, 0)
    ticket = made.acquire("seat", 300, 2, 1)
    assert_operator ticket.remaining, :>, 0, "the work takes 1 s, and something of the lease was left for it"
    assert_equal :released, ticket.release
  end

  def test_who_is_interrupted_leaves_the_queue
    made = start
    ticket = made.acquire("seat", 0, 250, 0)
    waiting = queue(made, "seat", 250, 250)
    waiting.raise(Interrupt)
    assert_raises(Interrupt) { waiting.value }
    ticket.release
    assert_equal "seat", made.acquire("seat", PATIENCE, 250, 0).key, "the lease of who left was 250 s"
  end

  def test_a_lease_that_begins_anew_while_the_work_runs
    made = start
    told = []
    made.acquire("seat", 0, 3, 0, keep_alive: true) do |ticket|
      ticket.on_lost { |lost| told << lost }
      made.acquire("timer", 0, 4, 0)
      made.acquire("timer", 30, 60, 0) # granted after 4 s of the server's time
      assert_raises(Ticketing::Timeout) { made.acquire("seat", 0, 30, 0) }
      refute ticket.lost?
    end
    assert_empty told
    made.acquire("seat", 5, 30, 0)
  end

  def test_a_holder_hears_that_another_has_released_its_key
    clock.stop
    made = start
    ticket = made.acquire("seat", 0, 60, 1).keep_alive
    told = Queue.new
    ticket.on_lost { |lost| told << lost }
    exchange = made.instance_variable_get(:@exchange)
    assert_equal :released, exchange.perform(Ticketing::Release.new(exchange, ticket.token, "seat", sessions(made).first.hello))
    clock.advance(20)
    assert_match(/no longer held/, told.pop.message)
    assert ticket.lost?
    assert_raises(Ticketing::Lost) { ticket.renew }
  end

  def test_the_position_in_the_queue
    clock.stop
    made = start
    ticket = made.acquire("seat", 0, 60, 0)
    positions = Queue.new
    before = Array.new(3) { queue(made, "seat", 60, 60) }
    in_thread { made.acquire("seat", 60, 60, 0, on_position: positions.method(:<<)) }
    assert_equal 3, positions.pop.ahead
    before.zip([2, 1, 0]) do |call, ahead|
      ticket.release
      ticket = call.value
      clock.advance(1)
      assert_equal ahead, positions.pop.ahead
    end
  end

  # Nobody is left in doubt, and the queue keeps its order.
  def test_a_queue_outlives_its_leader
    cluster = keep(Programs::Cluster.new)
    made = broker(cluster.addresses)
    ticket = made.acquire("seat", PATIENCE, 250, 0)
    order = Queue.new
    calls = Array.new(5) do |n|
      queue(made, "seat", 250, 250).tap do |call|
        keep(Thread.new { call.value.then { |got| order << n && got.release } })
      end
    end
    cluster.kill_leader
    made.acquire("other", PATIENCE, 250, 0) # another node leads
    wait_until("return of the waiters") { cluster.waiters("seat") == 5 }
    assert_equal :released, ticket.release
    calls.each(&:value)
    assert_equal [0, 1, 2, 3, 4], Array.new(5) { order.pop }
  end
end
