# frozen_string_literal: true

require_relative "scripted"

# What a Ticket reports when a reply is late, and when time passes before any thread of the library has looked.
class LeaseTest < Minitest::Test
  include Scripted
  parallelize_me!

  def places? = false
  def acquire(broker, lease = 30) = broker.acquire("key", 20, lease, 1)

  # Checks every report until the lease is over. With 1 s of work, the ticket is lost 1 s before that.
  def assert_ends_in(seconds, ticket)
    assert_in_delta seconds, ticket.remaining
    assert_includes ticket.inspect, format("remaining=%.1f", seconds)
    clock.advance(seconds - 1.1)
    refute_predicate ticket, :lost?
    clock.advance(0.1)
    assert_predicate ticket, :lost?
    told = Queue.new
    ticket.on_lost { told << ticket.remaining }
    assert_in_delta 1, told.pop
    clock.advance(1)
    assert_equal 0, ticket.remaining
  end

  def test_a_late_grant
    server = server()
    made = connected(server)
    assert_ends_in 28.5, granted_after(1.5, server) { acquire(made) }.value
  end

  def test_each_report_reads_the_clock_itself
    made = connected(server)
    {remaining: 0, lost?: true}.each do |report, expected|
      ticket = acquire(made)
      clock.advance(30)
      assert_equal expected, ticket.public_send(report)
    end
  end

  def test_a_watch_that_has_not_woken_hides_no_loss
    ticket = acquire(connected(server))
    told = Queue.new
    ticket.on_lost { |lost| told << lost }
    clock.advance(30)
    assert_equal [0, true], [ticket.remaining, ticket.lost?]
    assert_kind_of Ticketing::Lost, told.pop
  end

  def test_a_grant_that_is_older_than_its_lease_is_not_handed_out
    server = server("on extend always: not-held")
    made = connected(server)
    assert_raises(Ticketing::InsufficientLease) { granted_after(2, server) { acquire(made, 2) }.value }
  end

  def test_a_ticket_that_was_given_up_has_no_lease
    made = connected(server)
    [:release.to_proc, :close.to_proc, ->(_) { made.close }].each do |give_up|
      ticket = acquire(made)
      give_up.call(ticket)
      assert_equal [0, true], [ticket.remaining, ticket.lost?]
    end
  end
end

# The same with timed acquires, and with renewals.
class ResumableLeaseTest < LeaseTest
  def places? = true

  # Lets 1.5 s pass after the nth renewal has arrived, and then answers it.
  def answer_late(server, answer, nth = 1)
    server.event("extend", nth)
    clock.advance(1.5)
    server.say("answer #{answer}")
  end

  # Starts a renewal when a third of the lease has passed.
  def renewing(server)
    ticket = acquire(connected(server))
    clock.advance(10)
    [ticket, in_thread { ticket.renew }]
  end

  def test_a_resent_acquire_counts_from_the_copy_that_was_granted
    {"age=0" => 28, "" => 29, "age=60000" => 30}.each do |age, left|
      server = server("on join x2: hold")
      made = connected(server)
      call = in_thread { acquire(made) }
      ["cut", "granted #{age}"].each.with_index(1) do |answer, copies|
        acquires(server, copies)
        clock.advance(1)
        server.say("answer #{answer}")
      end
      assert_in_delta left, call.value.remaining, 0.002, age
    end
  end

  def test_a_late_renewal
    server = server("on extend: hold")
    _, call = renewing(server)
    answer_late(server, "extended")
    assert_ends_in 28.5, call.value
  end

  def test_a_late_renewal_that_was_resent
    server = server("on extend x2: hold")
    _, call = renewing(server)
    answer_late(server, "cut")
    answer_late(server, "extended", 2)
    assert_ends_in 28.5, call.value
  end

  def test_a_late_automatic_renewal
    server = server("on extend always: hold")
    ticket = acquire(connected(server)).keep_alive
    clock.advance(10)
    answer_late(server, "extended")
    wait_until("renewal") { ticket.remaining > 20 }
    assert_ends_in 28.5, ticket
  end

  def test_a_long_lease_is_renewed_every_ten_seconds
    ticket = acquire(connected(server), 250).keep_alive
    2.times do
      clock.advance(10.5)
      wait_until("renewal") { ticket.remaining > 245 }
    end
    assert_in_delta 250, ticket.remaining
  end

  def test_a_late_renewal_within_the_acquire
    server = server("on extend: hold")
    made = connected(server)
    call = granted_after(2.5, server) { acquire(made, 3) }
    answer_late(server, "extended")
    assert_in_delta 1.5, call.value.remaining
  end

  def test_an_unanswered_renewal_adds_nothing
    server = server("on extend always: hold")
    ticket, call = renewing(server)
    server.event("extend")
    assert_in_delta 20, ticket.remaining
    clock.advance(Ticketing::Renewal::SECONDS)
    assert_raises(Ticketing::Indeterminate) { call.value }
    assert_ends_in 15, ticket
  end

  def test_a_rejected_renewal_ends_the_lease
    server = server("on extend: hold")
    ticket, call = renewing(server)
    answer_late(server, "not-held")
    assert_raises(Ticketing::Lost) { call.value }
    assert_equal [0, true], [ticket.remaining, ticket.lost?]
  end

  # A caller reads its own reply for only 50 ms of real time, so this test gives the reply to the call itself.
  def test_a_late_grant_on_the_direct_path
    made = connected(server)
    call = Ticketing::DirectAcquire.new(exchange_of(made), Ticketing::Terms.new("key", 20, 30, 1), false)
    call.sent_at = clock.now
    clock.advance(1.5)
    reply = ["W", 7, call.owner, 0, "key\n"].pack("aQ>Q>Na*")
    hello = sessions_of(made).first.hello
    exchange_of(made).exclusively { call.take(reply, hello) }
    assert_in_delta 28.5, call.grant.lease_end - clock.now
  end
end

# The same for a set of keys.
class KeySetLeaseTest < ResumableLeaseTest
  def acquire(broker, lease = 30) = broker.acquire_all(%w[key other], 20, lease, 1)
end
