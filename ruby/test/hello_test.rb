# frozen_string_literal: true

require_relative "scripted"

# What the client makes of the hello: token sequences, capabilities, the grace period and the leader.
class HelloTest < Minitest::Test
  include Scripted
  parallelize_me!

  VOLATILE = "hello sequence=7 flags=3"

  # Restarts the server with another script, and waits until the broker is connected again.
  def restart(server, made, script)
    before = sessions_of(made)
    server.say("#{script}\nnow cut")
    clock.run
    wait_until("new sessions") { (sessions_of(made) & before).empty? }
  end

  # The events that carry a token, up to a new acquire.
  def token_events(server, made)
    made.acquire("barrier", 20, 30, 0)
    server.events("release") + server.events("extend")
  end

  {
    "another_sequence" => [VOLATILE, "hello sequence=8 flags=3"],
    "a_base_server" => [VOLATILE, "places off"], "a_volatile_sequence" => ["", VOLATILE]
  }.each do |name, (before, after)|
    define_method("test_a_restart_into_#{name}_voids_tickets") do
      server = server(before)
      made = connected(server)
      losses = Queue.new
      ticket, other = %w[a b].map { |key| made.acquire(key, 0, 250, 0).on_lost { losses << key } }
      restart(server, made, after)
      assert_equal [0, %w[a b]], [ticket.remaining, [losses.pop, losses.pop].sort]
      assert_match(/restarted/, assert_raises(Ticketing::Lost) { ticket.renew }.message)
      assert_equal :not_held, ticket.release
      other.close
      assert_empty token_events(server, made)
    end
  end

  def test_tickets_survive_turning_the_extensions_on
    server = server("places off")
    made = broker(server.address)
    sessions_of(made)
    ticket = made.acquire("key", 0, 250, 0)
    restart(server, made, "hello sequence=7")
    assert_equal :released, ticket.renew.release
  end

  def test_a_pending_release_never_reaches_another_sequence
    server = server("#{VOLATILE}\non release: hold")
    made = connected(server)
    call = in_thread { made.acquire("key", 0, 250, 0).release }
    server.event("release")
    server.say("hello sequence=8\nnow hello sequence=8")
    wait_until("new sequence") { sessions_of(made).all? { _1.hello.sequence == 8 } }
    restart(server, made, "forget")
    assert_equal :not_held, call.value
    assert_equal 1, token_events(server, made).size
  end

  def test_a_release_is_retried_past_five_seconds_on_the_same_sequence
    server = server("hello\non release: hold")
    ticket = connected(server).acquire("key", 0, 250, 0)
    in_thread { ticket.close }
    server.event("release")
    clock.advance(60)
    assert_equal ticket.token, server.event("release", 2)["token"]
  end

  def test_dropped_hellos_leave_the_extensions_on
    server = server("hello\non question x3: cut")
    assert_equal :released, broker(server.address).acquire("key", 20, 30, 0).renew.release
  end

  def test_a_server_that_answers_the_hello_as_an_acquire_is_not_used
    server = server("hello off")
    made = broker(server.address, ready: false)
    wait_until("failure") { exchange_of(made).members.failures.include?("unexpected reply to the hello") }
    assert_empty exchange_of(made).members.sessions
  end

  def test_a_server_without_timed_acquires_is_not_used
    [0, 1, 2].each do |capabilities|
      made = broker(server("hello capabilities=#{capabilities}").address, ready: false)
      wait_until("failure") { exchange_of(made).members.failures.include?("does not offer timed acquires") }
      assert_empty exchange_of(made).members.sessions
    end
  end

  def test_a_server_that_withdraws_timed_acquires_is_left
    server = server()
    made = connected(server)
    server.say("hello capabilities=1\nnow hello capabilities=1")
    sessions_of(made, 0)
    clock.run
    wait_until("failure") { exchange_of(made).members.failures.include?("does not offer timed acquires") }
  end

  def test_unknown_capabilities_are_ignored
    made = connected(server("hello capabilities=7"))
    assert_equal :released, made.acquire("key", 20, 30, 0).renew.release
  end

  def test_strict_sends_only_the_base_protocol
    server = server(VOLATILE)
    made = broker(server.address, strict: true)
    assert_raises(Ticketing::UnsupportedDuration) { made.acquire("key", 20, 30, 0).renew }
    assert_raises(Ticketing::Unsupported) { made.acquire_all(%w[a b], 20, 30, 0) }
    server.event("acquire")
    assert_empty server.events.map { _1["event"] } & %w[question join extend]
  end

  def test_a_grace_period_differs_from_a_full_queue
    made = connected(server("hello grace=9000\non join always: busy"))
    error = assert_raises(Ticketing::Busy) { made.acquire("key", 0, 30, 0) }
    assert_in_delta 9, error.grace_period
    assert_match(/grace period/, error.message)
    clock.advance(9)
    error = assert_raises(Ticketing::Busy) { made.acquire("key", 0, 30, 0) }
    assert_nil error.grace_period
    refute_match(/grace/, error.message)
  end

  def follower_of(leader, lines = "") = server("#{lines}on question always: notice #{leader}; hello flags=0")

  def test_follows_the_advertised_leader
    leader = server("hello")
    follower = follower_of(leader.address)
    broker(follower.address).acquire("key", 20, 30, 0)
    assert_equal [1, 0], [acquires(leader, 1).size, acquires(follower).size]
  end

  def test_names_the_leader_that_it_may_not_follow
    leader = server("hello")
    made = connected(follower_of(leader.address), follow_leader: false)
    error = assert_raises(Ticketing::Timeout) { ends_after(1, waiting { made.acquire("key", 1, 30, 0) }) }
    assert_includes error.message, "the leader is #{leader.address}"
    assert_empty leader.events("connect")
  end

  def test_does_not_advise_listing_the_leader_when_its_balancer_is_down
    balancer = server("hello key=127.0.0.1:1")
    made = connected(balancer)
    balancer.say("on connect always: cut\nnow cut")
    sessions_of(made, 0)
    error = assert_raises(Ticketing::NotConnected) { ends_after(1, waiting { made.acquire("key", 1, 30, 0) }) }
    assert_includes error.message, balancer.address
    refute_includes error.message, "add it to the addresses"
  end

  def test_does_not_follow_into_another_cluster
    stranger = server("hello sequence=99")
    made = connected(follower_of(stranger.address))
    wait_until("rejection") { exchange_of(made).members.leader_trouble.include?("not a member of this cluster") }
    assert_raises(Ticketing::Timeout) { ends_after(1, waiting { made.acquire("key", 1, 30, 0) }) }
    assert_empty acquires(stranger)
  end

  def test_reconnects_until_a_load_balancer_picks_the_unreachable_leader
    hidden = server("on connect always: stall").address
    balancer = server("hello key=#{hidden}\non question x3: notice #{hidden}; hello flags=0")
    assert_equal "key", broker(balancer.address).acquire("key", 30, 30, 0).key
  end

  def test_a_new_leader_takes_over_from_a_silent_one
    silent = server("hello\non join: queued place=4711; stall")
    heir = server("hello flags=0")
    made = connected(silent, heir)
    positions = Queue.new
    call = in_thread { made.acquire("key", 60, 30, 0, on_position: positions.method(:<<)) }
    positions.pop
    heir.say("now hello")
    assert_equal ["key", 4711], [call.value.key, heir.event("join")["place"]]
  end
end
