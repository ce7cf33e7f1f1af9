# frozen_string_literal: true

require_relative "scripted"

# What waiting callers put on the wire.
class WaitingTest < Minitest::Test
  include Scripted
  parallelize_me!

  # Starts acquires without a thread for each.
  def submit(made, count)
    exchange = exchange_of(made)
    terms = Ticketing::Terms.new("key", 60, 30, 0)
    exchange.exclusively { (1..count).map { |owner| Ticketing::Acquire.new(exchange, terms, owner).tap { exchange.route(_1) } } }
  end

  def test_the_send_window_holds_back_acquires_but_not_releases
    server = server("on join key x300: hold")
    made = connected(server)
    ticket = made.acquire("held", 0, 30, 0)
    submit(made, 300)
    acquires(server, 257)
    assert_equal :released, ticket.release
    server.event("release")
    assert_equal 257, acquires(server).size
    server.say("answer queued")
    assert_equal [*1..257], acquires(server, 258).drop(1).map { _1["owner"] }
  end

  def test_waiters_return_oldest_first
    server = server("on join: queued place=30\non join: hold\non join: queued place=10\non join: queued place=20; cut")
    submit(connected(server), 4)
    assert_equal [10, 20, 30, 0], acquires(server, 8).drop(4).map { _1["place"] }
  end

  def test_a_waiter_is_not_resent_and_keeps_its_full_lease
    server = server("on join: queued; hold")
    made = connected(server)
    call = in_thread { made.acquire("key", 3600, 10, 2) }
    assert_in_delta 3_599_900, acquires(server, 1).first["wait_ms"], 1
    made.acquire("barrier", 0, 30, 0)
    clock.advance(500)
    server.event("question", 3)
    server.say("answer granted age=499500")
    assert_in_delta 9.5, call.value.remaining
    assert_equal %w[key barrier], acquires(server).map { _1["key"] }
  end

  def test_punctual_waiters_have_no_timeout
    server = server("on join x3: queued; hold")
    made = connected(server)
    [0.9, 0.95, 0.99].each_with_index do |share, earlier|
      call = in_thread { made.acquire("key", 20, 30, 0) }
      assert_operator acquires(server, earlier + 1).last["wait_ms"], :>, 20_000 * share
      clock.advance(20 * share)
      sleep VirtualClock::TICK_SECONDS * 4 # a call that leaves early gets the time to do so
      server.say("answer granted")
      assert_kind_of Ticketing::Ticket, call.value
    end
    assert_empty cancels(server)
  end

  def test_progress_is_refreshed_by_position
    server = server("on join: queued ahead=400\non join: queued ahead=50\non join: queued ahead=0")
    made = connected(server)
    positions = Queue.new
    in_thread { made.acquire("key", 3600, 250, 0, on_position: positions.method(:<<)) }
    assert_equal 400, positions.pop.ahead
    assert_equal 50, ends_after(4, in_thread { positions.pop }).ahead
    assert_equal 0, ends_after(1, in_thread { positions.pop }).ahead
  end

  def test_silence_is_noticed_after_two_seconds
    server = server("on join: silence")
    made = connected(server)
    call = in_thread { made.acquire("key", 250, 120, 0) }
    acquires(server, 1)
    clock.advance(1)
    server.event("question", 3)
    assert_equal "key", ends_after(1, call).key
  end

  def test_a_wait_ends_at_its_deadline_without_a_reply
    server = server("on join always: hold")
    made = connected(server)
    call = in_thread { made.acquire("key", 1, 30, 0) }
    acquires(server, 1)
    assert_raises(Ticketing::Indeterminate) { unanswered_after(1, call, server) }
  end

  def test_callers_that_time_out_together_get_a_definite_result
    server = server("on join x300: queued\non join x256: hold")
    made = connected(server)
    queued = Queue.new
    calls = Array.new(300) { in_thread { made.acquire("key", 1, 30, 0, on_position: queued.method(:<<)) } }
    calls.each { queued.pop }
    clock.advance(0.95)
    cancels(server, 256)
    clock.advance(0.5)
    server.say("answer timeout\n" * 256)
    calls.each { |call| assert_raises(Ticketing::Timeout) { call.value } }
  end

  def test_the_first_acquire_after_a_suspend_is_sent
    made = connected(server)
    clock.advance(3600)
    assert_equal "key", made.acquire("key", 5, 30, 0).key
  end
end
