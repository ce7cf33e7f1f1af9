# frozen_string_literal: true

require_relative "scripted"

# The 27 rules for clients, one test each at least, named by the rule's number: see the table in README.md beside this file.
# Here the server is strict. PlacesRulesTest runs them all again with one that knows places, and says what differs.
class RulesTest < Minitest::Test
  include Scripted
  parallelize_me!

  def places?
    false
  end

  # Fills all buffers on the way to a server that reads nothing.
  def fill(session)
    socket = session.instance_variable_get(:@channel).instance_variable_get(:@socket)
    full = 0
    until full == 2 # what was written may have moved on meanwhile
      full = socket.write_nonblock("\n" * 65_536, exception: false) == :wait_writable ? full + 1 : 0
      socket.wait_writable(0.1)
    end
  end

  # Waits until the connection has ended, and checks that one of the two sessions before lives on. That another one has been made
  # since says nothing.
  def assert_ended_alone(broker, before, server, conn)
    wait_until("end of the connection") { server.events("closed").any? { _1["conn"] == conn } }
    assert_equal 1, (before & exchange_of(broker).members.sessions).size, "one ends, and one stays"
  end

  def test_01_two_connections_to_one_address_and_one_to_each_of_several
    one = server
    many = Array.new(2) { server }
    alone = broker(one.address)
    wait_until("second connection") { open_connections(one).size == 2 }
    broker(many.map(&:address))
    wait_until("connection to each") { many.all? { open_connections(_1).size == 1 } }
    tokens = Array.new(20) { |n| Thread.new { alone.acquire("key-#{n}", 5, 30, 0).token } }.map(&:value)
    assert_equal 20, tokens.uniq.size, "one broker for many threads"
    wait_until("two connections, and one to each") { [one, *many].map { |server| open_connections(server).size } == [2, 1, 1] }
  end

  def test_02_making_a_broker_waits_for_nothing
    stuck = server("on connect always: stall")
    clock.stop
    made = broker(stuck.address, ready: false)
    wait_until("connection") { exchange_of(made).members.links.first.server.reached }
    error = assert_raises(Ticketing::NotConnected) { ends_after(0.3, waiting { made.wait_ready(0.3) }) }
    assert_match(/#{stuck.address}: no greeting yet; the port may require TLS/, error.message)
  end

  def test_03_reconnects_for_ever_with_growing_pauses
    server = server("on connect always: cut")
    clock.stop
    made = broker([server.address, server("on connect always: stall").address], ready: false)
    thread = exchange_of(made).members.links.first.instance_variable_get(:@thread)
    [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 3.2].each.with_index(1) do |least, tries|
      server.event("connect", tries)
      wait_until("pause") { (%w[rest wait] - thread.backtrace_locations.map(&:base_label)).empty? }
      clock.advance(least - 0.01)
      sleep 0.05 # an early attempt gets the time to show
      assert_equal tries, server.events("connect").size
      clock.advance([least * 1.25, 3.2].min - least + 0.01)
    end
    server.event("connect", 8)
  end

  def test_04_asks_the_known_leader_first_and_else_one_after_the_other
    servers = Array.new(3) { server }
    made = broker(servers.map(&:address))
    wait_until("connections") { servers.all? { open_connections(_1).size == 1 } }
    wait_until("sessions") { exchange_of(made).members.sessions.size == 3 }
    6.times { |n| made.acquire("a-#{n}", 5, 30, 0) }
    assert_equal [2, 2, 2], servers.map { acquires(_1, 2).size }
    servers.first.say("now notice #{servers.last.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == servers.last.address }
    6.times { |n| made.acquire("b-#{n}", 5, 30, 0) }
    assert_equal [2, 2, 8], [2, 2, 8].zip(servers).map { |least, server| acquires(server, least).size }
  end

  # Its machine has lost its power, and the buffers on the way are full.
  def test_04_a_new_leader_is_asked_at_once_for_what_the_silent_one_has_not_taken
    silent, leader = Array.new(2) { server }
    made = broker([silent, leader].map(&:address))
    session = sessions_of(made).find { _1.address == silent.address }
    silent.say("now notice #{silent.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == silent.address }
    held = made.acquire("held", 5, 60, 0)
    clock.stop
    silent.say("now stall")
    fill(session)
    calls = %w[first second].map.with_index(1) do |key, many|
      in_thread { made.acquire(key, 20, 60, 0).key }.tap { wait_until("request") { session.leftovers.first.size == many } }
    end
    waiting { held.close }
    leader.say("now notice #{leader.address}")
    assert_equal %w[first second], calls.map(&:value)
    keys = leader.events.select { |event| [asked, "release"].include?(event["event"]) }.map { _1["key"] } - ["ticketing"]
    assert_equal %w[held first second], keys
  end

  # A strict server that does not lead leaves the acquire that it is asked for in doubt.
  def test_04_waits_for_the_next_leader_when_the_known_one_is_gone
    leader, follower, heir = Array.new(3) { server }
    made = broker([leader, follower, heir].map(&:address))
    sessions_of(made, 3)
    follower.say("now notice #{leader.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == leader.address }
    follower.say("on #{asked} always: moved #{leader.address}")
    heir.say("on #{asked}: moved #{leader.address}") unless places?
    clock.stop
    leader.say("on connect always: cut\nnow cut")
    sessions_of(made, 2)
    call = waiting { made.acquire("key", 30, 60, 0) }
    unless places?
      error = assert_raises(Ticketing::Timeout) { ends_after(1, waiting { made.acquire("other", 1, 30, 0) }) }
      assert_includes error.message, "no leader was available within 1 s; the leader #{leader.address} is unreachable"
    end
    heir.say("forget")
    follower.say("now notice #{heir.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == heir.address }
    clock.run
    assert_equal "key", call.value.key
    assert_empty acquires(follower), "asked though another led" unless places?
  end

  def test_04_what_is_given_back_in_the_background_goes_to_the_next_leader
    leader, follower, heir = Array.new(3) { server }
    made = broker([leader, follower, heir].map(&:address))
    sessions_of(made, 3)
    follower.say("now notice #{leader.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == leader.address }
    ticket = made.acquire("key", 5, 30, 0)
    leader.say("on connect always: stall\nnow cut")
    wait_until("end of the connection") { exchange_of(made).members.instance_variable_get(:@leader_gone_at) }
    clock.stop
    waiting { ticket.close }
    follower.say("now notice #{heir.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == heir.address }
    clock.advance(Ticketing::Server::START_SECONDS)
    assert_equal ticket.token, heir.event("release")["token"]
  end

  def test_04_asks_on_when_nobody_names_the_next_leader
    leader, other = Array.new(2) { server }
    made = broker([leader, other].map(&:address))
    sessions_of(made)
    clock.stop
    other.say("now notice #{leader.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == leader.address }
    leader.say("on connect always: cut\nnow cut")
    wait_until("end of the connection") { exchange_of(made).members.instance_variable_get(:@leader_gone_at) }
    call = waiting { made.acquire("key", 10, 30, 0) }
    places? ? clock.advance(3) : ends_after(3, call, slack: Ticketing::Session::TICK_SECONDS)
    assert_equal "key", call.value.key
  end

  def test_05_sends_on_without_waiting_for_answers
    server = server()
    made = broker(server.address).tap { server.say("on #{asked} always: hold") }
    clock.stop
    callers = Array.new(40) { |n| in_thread { made.acquire("key-#{n}", 30, 60, 0) } }
    wait_until("acquires of all") { acquires(server).uniq { _1["owner"] }.size == 40 }
    server.say("answer granted\n" * 40)
    assert_equal 40, callers.map { _1.value.token }.uniq.size
  end

  def test_05_what_is_asked_at_once_is_written_at_once
    server = server()
    exchange = exchange_of(broker(server.address))
    wait_until("sessions") { exchange.members.sessions.size == 2 }
    writes = Queue.new
    exchange.members.links.each do |link|
      link.instance_variable_get(:@channel).define_singleton_method(:write) { |bytes| writes << bytes && super(bytes) }
    end
    clock.stop
    exchange.exclusively do
      40.times { |n| exchange.route(Ticketing::Acquire.new(exchange, Ticketing::Terms.new("key-#{n}", 5, 30, 0), n + 1)) }
    end
    acquires(server, 40)
    assert_equal 2, writes.size, "one write for each connection"
  end

  def test_06_refuses_what_is_out_of_range_before_anything_is_sent
    server = server()
    made = connected(server)
    [["wait is -1 s", -1, 30, 0], ["lease is 0 s, and must be 1..250 s", 5, 0, 0], ["lease is 250.1 s", 5, 250.1, 0],
     ["min_work_budget is 251 s", 5, 250, 251], ["min_work_budget is -0.1 s", 5, 30, -0.1]].each do |text, *terms|
      error = assert_raises(Ticketing::UnsupportedDuration) { made.acquire("key", *terms) }
      assert_includes error.message, text
    end
    assert_raises(Ticketing::InsufficientLease) { made.acquire("key", 5, 10, 10.5) }
    [nil, "5", Float::NAN, Float::INFINITY, 2i].each { |bad| assert_raises(Ticketing::InvalidInput) { made.acquire("key", bad, 30, 0) } }
    assert_empty acquires(server)
    made.acquire("key", 4.2, 29.01, 0.5)
    assert_equal [5, 30], acquires(server, 1).first.values_at("wait", "lease")
  end

  def test_06_work_is_not_rounded
    made = connected(server)
    [1.1, 11/10r].each { |work| assert_equal :released, made.acquire("key", 1, 2, work).release }
    assert_match(/is 2.001 s/, assert_raises(Ticketing::InsufficientLease) { made.acquire("key", 1, 2, 2.001) }.message)
  end

  def test_06_a_wait_above_255_seconds_is_refused_before_anything_is_sent
    server = server()
    error = assert_raises(Ticketing::UnsupportedDuration) { broker(server.address).acquire("key", 256, 30, 0) }
    assert_includes error.message, "wait is 256 s, and must be 0..255 s"
    assert_empty acquires(server)
  end

  # Nothing would end it for a ticket that somebody has lost.
  def test_06_a_lease_is_kept_alive_for_a_block_only
    server = server()
    error = assert_raises(Ticketing::InvalidInput) { broker(server.address).acquire("key", 5, 30, 0, keep_alive: true) }
    assert_includes error.message, "needs a block"
    assert_empty acquires(server)
  end

  def test_07_checks_keys_before_the_send
    server = server()
    made = broker(server.address)
    ["", "a" * 129, "ü" * 65, "a b", "a\n", "a\r", "\xff", "\xff".b, nil, 12].each do |key|
      assert_raises(Ticketing::InvalidInput) { made.acquire(key, 5, 30, 0) }
    end
    assert_empty acquires(server)
    ["a" * 128, "좌석" * 21, "ü".encode("ISO-8859-1"), "ü".b, :seat].each { |key| made.acquire(key, 5, 30, 0) }
    assert_equal ["a" * 128, "좌석" * 21, "ü", "ü", "seat"], acquires(server, 5).map { _1["key"] }
  end

  def test_08_one_deadline_from_the_call_on_and_the_rest_of_it_on_the_wire
    server = server("on connect: hold")
    clock.stop
    made = broker(server.address, ready: false)
    call = waiting { made.acquire("key", 5, 30, 0) }
    server.event("connect")
    clock.advance(1.2)
    server.say("answer challenge")
    call.value
    assert_equal 4, acquires(server, 1).first["wait"], "3.8 s were left"
    made.acquire("now", 0, 30, 0)
    assert_equal 0, acquires(server, 2).last["wait"]
    server.say("on #{asked} now2 always: hold")
    call = in_thread { made.acquire("now2", 0, 30, 0) }
    acquires(server, 3)
    assert_raises(Ticketing::Indeterminate) { unanswered_after(5, call, server) }
  end

  def test_09_time_up_before_the_send_is_definite
    made = broker(server("on connect always: stall").address, ready: false)
    clock.stop
    error = assert_raises(Ticketing::Timeout) { ends_after(1, waiting { made.acquire("key", 1, 30, 0) }) }
    assert_kind_of Ticketing::NotAcquired, error
  end

  def test_09_time_up_after_the_send_ends_that_connection_alone
    server = server("on #{asked} slow: hold")
    made = broker(server.address)
    before = sessions_of(made)
    clock.stop
    call = in_thread { made.acquire("slow", 1, 30, 0) }
    acquires(server, 1)
    error = assert_raises(Ticketing::Indeterminate) { ends_after(1, call) }
    assert_equal ["slow", server.address], [error.key, error.address]
    assert_ended_alone(made, before, server, acquires(server, 1).first["conn"])
  end

  def test_09_a_late_send_does_not_extend_the_deadline
    server = server("on connect: hold\non #{asked} always: hold")
    clock.stop
    made = broker(server.address, ready: false)
    call = waiting { made.acquire("key", 1, 30, 0) }
    server.event("connect")
    clock.advance(0.3)
    server.say("answer challenge")
    acquires(server, 1)
    assert_raises(Ticketing::Indeterminate) { unanswered_after(0.7, call, server) }
  end

  def test_10_an_acquire_that_was_sent_is_never_sent_again
    frame = 11 + "key".size
    servers = Array.new(2) { server }
    made = broker(servers.map(&:address))
    wait_until("sessions") { exchange_of(made).members.sessions.size == 2 }
    (1..frame).each do |bytes|
      servers.each { _1.say("forget\non acquire@#{bytes}: cut") }
      assert_raises(Ticketing::Indeterminate) { made.acquire("key", 5, 30, 0) }
      wait_until("acquire") { servers.sum { acquires(_1).size } == bytes }
      wait_until("sessions") { exchange_of(made).members.sessions.size == 2 }
      assert_equal bytes, servers.sum { acquires(_1).size }
    end
  end

  def test_10_an_acquire_of_which_no_byte_was_written_goes_elsewhere
    server = server("on connect x3: cut")
    made = broker(server.address, ready: false)
    made.acquire("key", 5, 30, 0)
    assert_equal 1, acquires(server, 1).size
  end

  def test_11_no_is_definite_and_comes_at_once
    server = server("on #{asked} late: timeout\non #{asked} full: busy")
    made = connected(server)
    { "late" => Ticketing::Timeout, "full" => Ticketing::Busy }.each do |key, type|
      error = assert_raises(type) { made.acquire(key, 5, 30, 0) }
      assert_equal key, error.key
    end
    wait_until("connections") { open_connections(server).size == 2 }
    assert_equal 2, acquires(server, 2).size, "no try of its own"
  end

  BAD_ANSWERS = [
    "moved 127.0.0.1:1", "error no_leader", "error not_active", "error bad_request", "error whatever",
    'raw "?"', 'raw "A\x00\x00\x00\x00\x00\x00\x00\x00........key\n"', 'raw "M%s"' % ("x" * 200),
    "granted owner=1", "granted key=other", "granted token=0", "timeout owner=1", "busy key=other", "released token=9"
  ].freeze

  def test_11_what_is_no_answer_ends_the_connection_and_leaves_sent_acquires_in_doubt
    BAD_ANSWERS.each do |answer|
      server = server("on acquire key: #{answer}")
      made = connected(server, follow_leader: false)
      assert_raises(Ticketing::Indeterminate, answer) { made.acquire("key", 5, 30, 0) }
      conn = acquires(server, 1).first["conn"]
      wait_until("end of the connection after #{answer}") { server.events("closed").any? { _1["conn"] == conn } }
      assert_equal 1, acquires(server).size
      clock.advance(Ticketing::Server::FOLLOWER_SECONDS)
      clock.run
      made.acquire("next", 30, 60, 0)
      made.close
    end
  end

  # Length of a grant of "key", with its line feed.
  def grant_bytes
    1 + (places? ? 18 : 16) + 4
  end

  # Half an answer is none: the acquire is in doubt, or sent again where the server knows places.
  def test_11_an_answer_that_is_cut_after_any_byte
    server = server()
    made = broker(server.address)
    grant_bytes.times do |bytes|
      wait_until("connections") { exchange_of(made).members.sessions.size == 2 }
      server.say("on #{asked} key: granted first=#{bytes}; cut")
      if places? then made.acquire("key", 5, 30, 0)
      else assert_raises(Ticketing::Indeterminate) { made.acquire("key", 5, 30, 0) }
      end
    end
    expected = grant_bytes * (places? ? 2 : 1)
    assert_equal expected, acquires(server, expected).size
  end

  def test_11_an_answer_in_pieces
    server = server("on #{asked} key: keepalive; granted token=2570 each=2ms") # 0x0a0a: line feeds in its header
    assert_equal 2570, broker(server.address).acquire("key", 5, 30, 0).token
  end

  def test_11_an_answer_that_comes_twice_leaves_the_ticket_alone
    server = server("on #{asked} key: granted token=77; granted token=77")
    made = broker(server.address)
    sessions_of(made) # a strict server's second answer ends the one that it comes on
    ticket = made.acquire("key", 5, 30, 0)
    made.acquire("next", 5, 30, 0)
    assert_empty server.events("release")
    assert_equal :released, ticket.release
  end

  def test_11_silence_of_one_connection_harms_no_later_call
    server = server("on #{asked} key: stall")
    made = broker(server.address)
    call = in_thread { made.acquire("key", 20, 30, 0) }
    acquires(server, 1)
    clock.advance(20)
    assert_raises(Ticketing::Indeterminate) { call.value }
    4.times { |n| assert_equal "key-#{n}", made.acquire("key-#{n}", 20, 30, 0).key }
  end

  def test_12_a_grant_that_comes_too_late_is_given_back
    server = server("on #{asked} key: hold")
    made = connected(server)
    call = in_thread { made.acquire("key", 1, 30, 0) }
    wait_until("acquire") { acquires(server).any? }
    exchange_of(made).exclusively do # nobody gets to see the grant before the deadline
      server.say("answer granted token=77")
      clock.advance(1)
    end
    assert_raises(Ticketing::Indeterminate) { call.value }
    assert_equal [77, "key"], server.event("release").values_at("token", "key")
  end

  def test_13_hands_nothing_out_with_less_time_than_the_work_needs
    server = server()
    made = connected(server)
    [[10, 9, 1.2], [250, 250, 0.01], [1, 0, 1.5]].each.with_index(1) do |(lease, work, delay), token|
      call = granted_after(delay, server) { made.acquire("key", 5, lease, work) }
      error = assert_raises(Ticketing::InsufficientLease) { call.value }
      assert_match(/ [\d.]+ s of its lease of #{lease} s were left, and the work needs #{work}/, error.message)
      assert_equal [token, "key"], server.event("release", token).values_at("token", "key")
    end
  end

  # The server's lease ends later than by the client's count, by as much as the grant took.
  def test_12_a_key_is_given_back_after_the_lease_that_the_client_counts
    server = server()
    made = connected(server)
    ticket = granted_after(0.9, server) { made.acquire("key", 5, 3, 0) }.value
    clock.advance(2.1)
    assert_equal 0, ticket.remaining
    made.acquire("next", 5, 30, 0)
    ticket.close
    assert_equal ticket.token, server.event("release")["token"]
  end

  def test_14_the_time_left_is_counted_from_the_send
    server = server()
    made = connected(server)
    assert_in_delta 9.5, granted_after(0.5, server) { made.acquire("key", 5, 10, 0) }.value.remaining
  end

  def test_15_releases_with_a_definite_answer
    server = server("on release gone: not-held")
    made = connected(server)
    ticket = made.acquire("key", 5, 30, 0)
    assert_equal :released, ticket.release
    assert_equal [ticket.token, "key"], server.event("release").values_at("token", "key")
    assert_equal :released, ticket.release
    assert_equal :not_held, made.acquire("gone", 5, 30, 0).release
    server.event("release", 2)
    made.acquire("next", 5, 30, 0).release
    server.event("release", 3)
    assert_equal %w[key gone next], server.events("release").map { _1["key"] }, "each once"
  end

  def test_15_who_releases_while_another_does_hears_the_same
    server = server("on release: delay 300ms; released\non release: not-held")
    ticket = connected(server).acquire("key", 5, 30, 0)
    assert_equal %i[released released], Array.new(2) { in_thread { ticket.release } }.map(&:value)
  end

  def test_15_a_release_goes_on_over_another_connection
    server = server("on release x2: cut\non release: silence")
    assert_equal :released, broker(server.address).acquire("key", 5, 30, 0).release
    server.event("release", 4)
  end

  def test_15_a_release_that_is_sent_twice_disturbs_nobody_else
    server = server("on release x2: hold\non #{asked} slow: hold")
    made = broker([server.address, server("on connect always: stall").address]) # one connection to each
    clock.stop
    ticket = made.acquire("key", 5, 30, 0)
    release = in_thread { ticket.release }
    server.event("release")
    clock.advance(1)
    server.event("release", 2)
    slow = in_thread { made.acquire("slow", 10, 30, 0) }
    acquires(server, 2)
    server.say("answer released\nanswer not-held\nanswer granted")
    assert_equal :released, release.value
    assert_equal "slow", slow.value.key
    assert_equal 1, open_connections(server).size
    assert_equal 1, server.events("release").map { _1["conn"] }.uniq.size
  end

  def test_15_a_release_in_the_background_waits_until_a_server_may_lead_again
    server = server("on #{asked} x: error not_active")
    made = broker(server.address)
    ticket = made.acquire("key", 5, 30, 0)
    in_thread { made.acquire("x", 5, 30, 0) }
    wait_until("word that it does not lead") { exchange_of(made).members.links.first.server.follower?(Ticketing::Clock.now) }
    ticket.close
    assert_equal ticket.token, server.event("release")["token"]
  end

  def test_15_a_release_in_the_background_is_sent_again_too
    server = server("on release: hold")
    ticket = broker(server.address).acquire("key", 5, 30, 0)
    ticket.close
    assert_equal ticket.token, server.event("release", 2)["token"]
  end

  def test_15_never_takes_a_release_for_done_without_an_answer
    server = server("on release always: hold")
    made = connected(server)
    ticket = made.acquire("key", 5, 30, 0)
    error = assert_raises(Ticketing::ReleaseUnconfirmed) { ends_after(5, waiting { ticket.release }) }
    assert_equal "key", error.key
    clock.advance(1)
    wait_until("end of the retries, since no hello has confirmed the sequence") { made.unreleased == 1 }
  end

  def test_16_what_is_given_back_in_the_background_is_bounded_and_counted
    server = server("on release always: hold")
    said = Said.new
    made = connected(server, logger: said)
    exchange = exchange_of(made)
    left = exchange.exclusively do # before the others are answered
      1030.times { |n| exchange.returns.stray(Ticketing::Frames::Reply.new(token: n + 1, text: "key"), Ticketing::Hello::BASE) }
      made.unreleased
    end
    assert_equal 6, left
    assert_equal 6, said.grep(/may stay held until its lease expires: 1024 releases/).size
    server.event("release", 1024)
    exchange.exclusively { exchange.returns.give_up_rest } # closing would wait for them
  end

  def test_17_owners_are_never_zero_and_never_come_again
    server = server()
    Array.new(2) { broker(server.address) }.each { |made| 3.times { made.acquire("key", 5, 30, 0) } }
    first, second = acquires(server, 6).map { _1["owner"] }.each_slice(3).to_a
    [first, second].each { |owners| assert_equal [owners[0], owners[0] + 1, owners[0] + 2], owners }
    assert_equal 6, (first + second + [0]).uniq.size - 1, "each broker begins elsewhere"
  end

  def test_17_a_broker_that_has_used_all_owners_acquires_no_more
    server = server()
    made = broker(server.address)
    exchange_of(made).instance_variable_set(:@owners, Ticketing::Owners.new(2**64 - 1))
    made.acquire("key", 5, 30, 0)
    assert_raises(Ticketing::Closed) { made.acquire("key", 5, 30, 0) }
    assert_equal [2**64 - 1], acquires(server, 1).map { _1["owner"] }
  end

  def test_18_interrupted_before_the_send_nothing_was_sent
    server = server("on connect: hold")
    made = broker(server.address, ready: false)
    assert_raises(::Timeout::Error) { ::Timeout.timeout(0.3) { made.acquire("first", 5, 30, 0) } }
    server.event("connect")
    server.say("answer challenge")
    made.acquire("second", 5, 30, 0)
    assert_equal ["second"], acquires(server, 1).map { _1["key"] }
  end

  def test_18_interrupted_after_the_send_that_connection_ends
    server = server("on #{asked} first: hold")
    made = broker(server.address)
    before = sessions_of(made)
    call = in_thread { made.acquire("first", 5, 30, 0) }
    conn = acquires(server, 1).first["conn"]
    call.raise(Interrupt)
    assert_raises(Interrupt) { call.value }
    assert_ended_alone(made, before, server, conn)
  end

  def test_20_errors_are_told_apart_by_their_class
    kinds = %i[InvalidInput UnsupportedDuration InsufficientLease Timeout Busy Indeterminate NotConnected AuthFailed
               ReleaseUnconfirmed].map { Ticketing.const_get(_1) }
    assert_equal kinds.size, kinds.uniq.size
    related = kinds.permutation(2).select { |a, b| a < b }
    assert_equal [[Ticketing::UnsupportedDuration, Ticketing::InvalidInput], [Ticketing::NotConnected, Ticketing::Timeout]], related
    error = assert_raises(Ticketing::AuthFailed) { broker(server("", token: "right").address, ready: false, token: "wrong").acquire("key", 5, 30, 0) }
    refute_match(/wrong/, error.full_message)
  end

  def test_20_a_client_token_that_is_taken_no_more_leaves_nobody_in_doubt
    server = server()
    made = broker(server.address)
    sessions_of(made)
    server.say("on login always: error auth_failed; cut\nnow cut")
    wait_until("word of it") { exchange_of(made).members.rejection } # before, it is in doubt
    assert_raises(Ticketing::AuthFailed) { made.acquire("key", 5, 30, 0) }
  end

  def test_21_closing_ends_calls_gives_back_and_leaves_nothing_running
    server = server("on #{asked} sent: hold")
    made = broker(server.address)
    stuck = broker(server("on connect always: stall").address, ready: false)
    ticket = made.acquire("held", 5, 30, 0)
    sent = in_thread { made.acquire("sent", 5, 30, 0) }
    unsent = in_thread { stuck.acquire("unsent", 5, 30, 0) }
    acquires(server, 2)
    wait_until("waiting") { unsent.status == "sleep" }
    threads = [made, stuck].flat_map { exchange_of(_1).members.links }.map { _1.instance_variable_get(:@thread) }
    sessions_of(made)
    clock.stop
    [made, stuck].each(&:close)
    assert_raises(Ticketing::Indeterminate) { sent.value }
    assert_raises(Ticketing::Closed) { unsent.value }
    assert_raises(Ticketing::Closed) { made.acquire("after", 5, 30, 0) }
    wait_until("word of the release") { server.events("release").any? { _1.values_at("token", "key") == [ticket.token, "held"] } }
    assert_equal 4, threads.size
    assert threads.none?(&:alive?)
    wait_until("end of all connections") { open_connections(server).empty? }
  end

  def test_21_closing_goes_on_after_an_interrupt
    server = server("on release: hold")
    made = broker(server.address)
    made.acquire("held", 5, 30, 0)
    threads = exchange_of(made).members.links.map { _1.instance_variable_get(:@thread) }
    call = in_thread { made.close }
    server.event("release")
    call.raise(Interrupt)
    assert_raises(Interrupt) { call.value }
    server.say("answer released")
    made.close
    assert threads.none?(&:alive?)
  end

  def test_21_closing_takes_five_seconds_at_most
    made = connected(server("on release always: hold"))
    made.acquire("held", 5, 30, 0)
    ends_after(5, waiting { made.close })
    assert_equal 1, made.unreleased
  end

  def test_21_the_end_of_a_block_releases_in_the_background
    server = server("on release: hold")
    made = connected(server)
    ticket = nil
    call = in_thread { made.acquire("key", 5, 30, 0) { |held| ticket = held and 42 } }
    server.event("release")
    assert_equal 42, ends_after(Ticketing::Ticket::CLOSE_SECONDS, parked(call))
    assert_equal :not_held, ticket.release
    assert_raises(ZeroDivisionError) { made.acquire("other", 5, 30, 0) { 1 / 0 } }
    server.event("release", 2)
    assert_equal %w[key other], server.events("release").map { _1["key"] }
  end

  def test_22_a_leader_that_is_not_in_the_list_is_ignored_on_request
    servers = Array.new(2) { server }
    stranger = server
    made = connected(*servers, follow_leader: false)
    wait_until("connections") { servers.all? { open_connections(_1).size == 1 } }
    servers.first.say("now notice #{stranger.address}\nnow keepalive")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == stranger.address }
    4.times { |n| made.acquire("key-#{n}", 5, 30, 0) }
    assert_equal [2, 2], servers.map { acquires(_1, 2).size }
    assert_empty stranger.events("connect")
  end

  def test_23_a_wait_that_may_use_the_lease_up_is_allowed_and_warned_of_once
    server = server()
    said = Said.new
    made = broker(server.address, logger: said)
    made.acquire("key", 8, 10, 2)
    assert_empty said
    3.times { made.acquire("key", 9, 10, 2) }
    assert_equal 1, said.size
    assert_match(/a grant after more than 8 s raises InsufficientLease/, said.first)
  end

  def test_25_a_call_that_is_over_before_it_begins_acquires_nothing
    server = server()
    made = broker(server.address)
    masked = Queue.new
    call = in_thread do
      Thread.handle_interrupt(Interrupt => :never) do
        masked << true
        wait_until("interrupt") { Thread.pending_interrupt? }
        Thread.handle_interrupt(Interrupt => :immediate) { made.acquire("key", 5, 30, 0) }
      end
    end
    masked.pop
    call.raise(Interrupt)
    assert_raises(Interrupt) { call.value }
    made.acquire("next", 5, 30, 0)
    assert_equal ["next"], acquires(server, 1).map { _1["key"] }
  end

  def test_25_an_interrupted_call_that_was_not_sent_closes_no_connection
    server = server("on #{asked} used: hold")
    leader = server("on connect always: stall")
    made = broker([server.address, leader.address])
    clock.stop
    used = in_thread { made.acquire("used", 5, 30, 0) }
    acquires(server, 1)
    server.say("now notice #{leader.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == leader.address }
    assert_raises(::Timeout::Error) { ::Timeout.timeout(0.2) { made.acquire("unsent", 5, 30, 0) } }
    sleep 0.2
    assert_equal 1, open_connections(server).size
    server.say("answer granted")
    assert_equal "used", used.value.key
  end

  def test_26_a_release_goes_on_when_its_caller_is_interrupted
    server = server("on release: cut")
    made = broker(server.address)
    ticket = made.acquire("key", 5, 30, 0)
    call = in_thread { ticket.release }
    server.event("release")
    call.raise(Interrupt)
    server.event("release", 2)
    assert_equal [ticket.token] * 2, server.events("release").map { _1["token"] }
  end

  def test_26_connecting_does_not_end_with_the_call_that_waits_for_it
    server = server("on connect: hold")
    clock.stop
    made = broker(server.address, ready: false)
    server.event("connect")
    assert_raises(Ticketing::Timeout) { ends_after(1, waiting { made.acquire("key", 1, 30, 0) }) }
    server.say("answer challenge")
    made.wait_ready(20)
    assert_equal 1, server.event("login")["conn"]
  end

  def test_27_a_holder_hears_in_time_that_the_key_is_lost
    made = connected(server)
    told = Queue.new
    ticket, released = %w[key other].map { |key| made.acquire(key, 0, 3, 1).on_lost { |lost| told << lost } }
    watch = released.instance_variable_get(:@watch).instance_variable_get(:@thread)
    released.release
    refute ticket.lost?
    lost = ends_after(2, in_thread { told.pop })
    assert_equal [Ticketing::Lost, "key"], [lost.class, lost.key]
    assert ticket.lost?
    watch.join
    assert_empty told, "a release is no loss"
  end

  def test_27_the_declared_work_fits_before_the_ticket_is_lost
    made = connected(server)
    clock.stop
    ticket = made.acquire("key", 0, 10, 8)
    clock.advance(7.9)
    refute ticket.lost?
    clock.advance(0.2)
    assert ticket.lost?
  end

  def test_27_a_ticket_is_lost_from_its_release_on_though_nobody_confirms_it
    server = server("on release always: hold")
    ticket = broker(server.address).acquire("key", 0, 30, 1)
    release = in_thread { ticket.release }
    server.event("release")
    assert ticket.lost?, "another may have the key"
    clock.run(20)
    assert_raises(Ticketing::ReleaseUnconfirmed) { release.value }
    assert_equal [true, 0], [ticket.lost?, ticket.remaining]
  end

  def test_27_a_holder_hears_at_once_that_the_broker_is_closed
    server = server("on release: hold")
    made = broker(server.address)
    told = Queue.new
    watched = made.acquire("key", 0, 30, 1).on_lost { told << Ticketing::Clock.now }
    wait_until("watch") { watched.instance_variable_get(:@watch).instance_variable_get(:@thread).status == "sleep" }
    clock.stop
    in_thread { made.close }
    assert_equal clock.now, told.pop
    server.event("release")
    server.say("answer released")
  end

  def test_27_a_lease_begins_anew_as_long_as_something_is_left_of_it
    renewed = Queue.new
    ticket = Struct.new(:key, :remaining, :spare).new("key", 5, 0)
    ticket.define_singleton_method(:renew) { renewed << (self.remaining = 0) }
    Ticketing::Watch.new(ticket, nil).keep_alive(Ticketing::Terms.new("key", 0, 30, 20))
    wait_until("renewal") { renewed.size == 1 }
  end

  def test_27_one_who_fails_keeps_nobody_from_hearing_of_it
    ticket = Struct.new(:key, :remaining, :spare).new("key", 5, 5)
    watch = Ticketing::Watch.new(ticket, nil)
    told = Queue.new
    watch.on_lost do
      Thread.current.report_on_exception = false
      raise "of the caller"
    end
    watch.on_lost { told << true }
    ticket.spare = 0
    watch.on_lost {} # wakes it
    assert wait_until("word of the loss") { told.size == 1 }
  end

  def test_27_who_asks_late_hears_of_it_too
    told = Queue.new
    watch = Ticketing::Watch.new(Struct.new(:key, :remaining, :spare).new("key", 1, 0), nil)
    2.times do |n|
      watch.on_lost { told << n }
      assert_equal n, wait_until("word of the loss") { told.pop(true) unless told.empty? }
    end
  end
end

# Whoever else looks a name up meanwhile is told wrong addresses: so this runs alone.
class NameTest < Minitest::Test
  include Scripted

  # A listener whose queue is full, so that the kernel drops who wants to connect.
  def silent
    listener = keep(Socket.new(:INET, :STREAM))
    listener.bind(Addrinfo.tcp("127.0.0.1", 0))
    listener.listen(0)
    3.times { keep(Socket.new(:INET, :STREAM)).connect_nonblock(listener.local_address, exception: false) }
    listener.local_address
  end

  def open(address, seconds)
    keep(Ticketing::Channel.new(address, Ticketing::Bell.new, Ticketing::Clock.now + seconds) { true }).open(nil)
  end

  def test_03_connecting_may_take_longer_than_a_second
    clock.stop
    address = silent.inspect_sockaddr
    assert_raises(Errno::ETIMEDOUT) { ends_after(1.5, waiting { open(address, 1.5) }) }
  end

  def test_03_an_address_that_never_answers_leaves_time_for_the_next
    server = own_listener
    addresses = [silent, silent, server.local_address]
    clock.run(10)
    Addrinfo.stub(:getaddrinfo, addresses) { open("name:1", 60) }
    assert server.wait_readable(PATIENCE), "connected to the last"
  end

  def test_the_reservation_client_also_tries_the_next_address_of_a_name
    server = own_listener
    closed = keep(Socket.new(:INET, :STREAM))
    closed.bind(Addrinfo.tcp(Programs.own_host, 0))
    Addrinfo.stub(:getaddrinfo, [closed.local_address, server.local_address]) do
      keep(Ticketing::Dialer.new(URI("http://name:1"), nil).dial(PATIENCE, nil))
    end
    assert server.wait_readable(PATIENCE), "connected to the second"
  end

  def test_03_goes_on_where_a_repeated_connect_hides_a_refusal
    server = own_listener
    closed = keep(Socket.new(:INET, :STREAM))
    closed.bind(Addrinfo.tcp("127.0.0.1", 0))
    refused = Socket.new(:INET, :STREAM)
    refused.define_singleton_method(:connect_nonblock) do |info, **options|
      next 0 if @tried

      @tried = true
      super(info, **options)
    end
    sockets = [refused, Socket.new(:INET, :STREAM)]
    Addrinfo.stub(:getaddrinfo, [closed.local_address, server.local_address]) do
      Socket.stub(:new, ->(*) { sockets.shift }) { open("name:1", 30) }
    end
    assert server.wait_readable(PATIENCE), "connected to the second"
  end

  def test_03_falls_back_to_ipv4_without_ipv6_sockets
    server = own_listener
    sockets = {Socket::PF_INET => Socket.new(:INET, :STREAM)}
    Addrinfo.stub(:getaddrinfo, [Addrinfo.tcp("::1", server.addr[1]), server.local_address]) do
      Socket.stub(:new, ->(family, _) { sockets[family] || raise(Errno::EAFNOSUPPORT) }) { open("name:1", 30) }
    end
    assert server.wait_readable(PATIENCE)
  end
end

# Whoever else reads the clock meanwhile is told a wrong time: so this runs alone.
class ClockTest < Minitest::Test
  def test_24_time_is_counted_on_a_clock_that_runs_on_while_the_machine_sleeps
    skip "this system has no such clock" unless defined?(Process::CLOCK_BOOTTIME)
    assert_equal Process::CLOCK_BOOTTIME, Ticketing::Clock::ID
    ticket = broker(keep(Programs::Faulty.new).address).acquire("key", 5, 30, 0)
    woken = Process.clock_gettime(Process::CLOCK_BOOTTIME) + 31
    read = []
    Process.stub(:clock_gettime, ->(id) { read << id && woken }) { assert_equal 0, ticket.remaining }
    assert_equal [Process::CLOCK_BOOTTIME], read.uniq
  end
end
