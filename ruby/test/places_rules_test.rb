# frozen_string_literal: true

require_relative "rules_test"

# The same rules with a server that knows places. An acquire that was sent may be sent again there: in each test that this
# class writes anew, a doubt of the strict rules has become an answer.
# The first of a broker's servers leads until a notice names another.
class PlacesRulesTest < RulesTest
  parallelize_me!

  def places?
    true
  end

  # When a caller gives up a wait of 1 s. The server ends a timed wait before that.
  def given_up_after = 0.95

  def interrupt(call)
    call.raise(Interrupt)
    assert_raises(Interrupt) { call.value }
  end

  def server(...)
    super.tap { |made| (@servers ||= {})[made.address] = made }
  end

  def broker(addresses, **)
    members = @servers.values_at(*addresses)
    members.drop(1).each { |member| member.say("hello flags=0") }
    members.each { |member| hold_elections(member, members) } if members.size > 1
    super
  end

  def hold_elections(speaker, members)
    speaker.define_singleton_method(:say) do |script|
      elected = members.find { |member| script.match?(/^now notice #{member.address}$/) }
      return super(script) unless elected
      # The first has said so in its hello. A notice that is still unread would keep the next call off the path.
      return super(script.sub(/^now notice .*\n?/, "")) if elected == members.first

      (members - [elected]).each { |member| member.announce("hello flags=0") }
      super(script).tap { elected.announce("hello") }
    end
  end

  def test_04_asks_the_known_leader_first_and_else_one_after_the_other
    servers = Array.new(3) { server }
    made = connected(*servers)
    6.times { |n| made.acquire("a-#{n}", 5, 30, 0) }
    servers.first.say("now notice #{servers.last.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == servers.last.address }
    6.times { |n| made.acquire("b-#{n}", 5, 30, 0) }
    assert_equal([6, 0, 6], [6, 0, 6].zip(servers).map { |least, server| acquires(server, least).size })
  end

  # Only a server's own hello makes it the leader.
  def test_04_asks_on_when_nobody_names_the_next_leader
    leader, other = Array.new(2) { server }
    made = connected(leader, other)
    leader.say("on connect always: cut\nnow cut")
    sessions_of(made, 1)
    call = waiting { made.acquire("key", 10, 30, 0) }
    other.say("now hello")
    assert_equal "key", call.value.key
  end

  def test_05_what_is_asked_at_once_is_written_at_once
    server = server()
    made = connected(server)
    exchange = exchange_of(made)
    writes = Queue.new
    exchange.members.links.each do |link|
      link.instance_variable_get(:@channel).define_singleton_method(:write) { |bytes| writes.push(bytes) && super(bytes) }
    end
    terms = Ticketing::Terms.new("key", 5, 30, 0)
    exchange.direct_path
    exchange.exclusively { (1..40).each { |owner| exchange.route(Ticketing::Acquire.new(exchange, terms, owner)) } }
    acquires(server, 40)
    assert_equal 1, writes.size
  end

  # The hello has confirmed the sequence, so the retries last as long as the lease.
  def test_15_never_takes_a_release_for_done_without_an_answer
    made = connected(server("on release always: hold"))
    ticket = made.acquire("key", 5, 30, 0)
    assert_raises(Ticketing::ReleaseUnconfirmed) { ends_after(5, waiting { ticket.release }) }
    assert_equal 0, made.unreleased
    clock.advance(26)
    wait_until("end of the retries") { made.unreleased == 1 }
  end

  def test_22_a_leader_that_is_not_in_the_list_is_ignored_on_request
    leader, follower, stranger = Array.new(3) { server }
    made = connected(leader, follower, follow_leader: false)
    follower.say("now notice #{stranger.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == stranger.address }
    4.times { |n| made.acquire("key-#{n}", 5, 30, 0) }
    assert_equal 4, acquires(leader, 4).size
    assert_empty stranger.events("connect")
  end

  def test_06_a_wait_above_255_seconds_is_refused_before_anything_is_sent
    server = server()
    made = connected(server)
    made.acquire("key", 3600, 10, 2)
    assert_equal 3600, acquires(server, 1).first["wait"]
    error = assert_raises(Ticketing::UnsupportedDuration) { made.acquire("key", 3601, 10, 2) }
    assert_includes error.message, "wait is 3601 s, and must be 0..3600 s"
    assert_equal 1, acquires(server).size
  end

  def test_09_time_up_after_the_send_ends_that_connection_alone
    server = server("on join slow: queued\non join slow: timeout")
    made = connected(server)
    call = in_thread { made.acquire("slow", 1, 30, 0) }
    acquires(server, 1)
    error = assert_raises(Ticketing::Timeout) { ends_after(given_up_after, call) }
    sent, taken_back = acquires(server, 1).first, cancels(server, 1).first
    assert_equal [error.owner, 0, 0], taken_back.values_at("owner", "wait", "lease")
    assert_equal sent["conn"], taken_back["conn"]
    assert_equal 2, open_connections(server).size, "no connection has to end for it"
  end

  def test_11_a_key_that_the_client_token_may_not_use_disturbs_its_caller_alone
    server = server("on join foreign always: error bad_key\non join seat x4: queued")
    made = broker(server.address)
    wait_until("connections") { open_connections(server).size == 2 }
    others = Array.new(4) { Thread.new { made.acquire("seat", 60, 60, 55).token } }
    acquires(server, 4)
    2.times do
      error = assert_raises(Ticketing::Forbidden) { made.acquire("foreign", 20, 30, 0) }
      assert_includes error.message, "may not use"
    end
    assert_equal [1, 2, 3, 4], others.map(&:value).sort
    assert_equal 1, acquires(server).count { _1["key"] == "foreign" }, "asked for again"
  end

  def test_09_only_who_could_ask_nobody_is_left_in_doubt
    server = server("on join slow always: hold")
    made = connected(server)
    call = in_thread { made.acquire("slow", 1, 30, 0) }
    acquires(server, 1)
    assert_raises(Ticketing::Indeterminate) { unanswered_after(1, call, server) }
  end

  def test_10_an_acquire_that_was_sent_is_never_sent_again
    frame = Ticketing::Frames.timed(0, 0, 0, 0, 0, ["key"]).bytesize
    servers = Array.new(2) { server }
    made = broker(servers.map(&:address))
    (1..frame).each do |bytes|
      wait_until("sessions") { exchange_of(made).members.sessions.size == 2 }
      servers.first.say("forget\non join@#{bytes}: cut")
      assert_kind_of Integer, made.acquire("key", 5, 30, 0).token
    end
    wait_until("each of them") { servers.flat_map { acquires(_1) }.select { _1["key"] == "key" }.uniq { _1["owner"] }.size == frame }
  end

  def test_10_comes_back_to_its_place
    server = server("on join key: queued place=4711 ahead=3; cut")
    made = broker(server.address)
    made.acquire("key", 5, 30, 0)
    first, second = acquires(server, 2)
    assert_equal [first["owner"], 0, 4711], [second["owner"], first["place"], second["place"]]
  end

  def test_10_after_a_lost_connection_a_key_is_given_back_before_it_is_asked_for_again
    server = server("on release: hold\non join next: cut")
    made = broker([server.address, server("on connect always: stall").address]) # one connection to each
    clock.stop
    in_thread { made.acquire("key", 0, 30, 0).close }
    server.event("release")
    call = in_thread { made.acquire("next", 0, 30, 0) }
    sessions_of(made, 0)
    clock.run
    call.value
    seen = server.events.select { |event| %w[join release].include?(event["event"]) }
    assert_equal %w[key key next key next], seen.first(5).map { _1["key"] }
  end

  # Its machine has lost its power, and nothing ends the connection. Who waits there would send his next copy after 15 s.
  def test_10_a_new_leader_is_asked_at_once_for_what_the_silent_one_has_not_answered
    silent, leader = Array.new(2) { server }
    made = broker([silent, leader].map(&:address))
    sessions_of(made)
    clock.stop
    silent.say("now notice #{silent.address}\non join seat: queued place=4711 ahead=3; stall")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == silent.address }
    ticket = made.acquire("held", 5, 60, 0)
    queued = Queue.new
    call = in_thread { made.acquire("seat", 60, 60, 0, on_position: queued.method(:<<)) }
    queued.pop
    waiting { ticket.close }
    leader.say("now notice #{leader.address}")
    assert_equal 4711, leader.event("join")["place"]
    assert_equal ticket.token, leader.event("release")["token"]
    assert_equal "seat", call.value.key
  end

  def test_a_strict_server_is_asked_again_after_a_while
    server = server().say("places off")
    made = broker(server.address)
    made.acquire("key", 5, 30, 0).release
    sessions_of(made)
    server.say("hello")
    clock.advance(Ticketing::Session::STRICT_SECONDS * 1.5)
    wait_until("sessions with places") { exchange_of(made).members.sessions.count(&:places?) == 2 }
    made.acquire("key", 5, 30, 0)
    assert_equal "key", acquires(server, 1).first["key"]
  end

  def test_11_what_is_no_answer_ends_the_connection_and_leaves_sent_acquires_in_doubt
    BAD_ANSWERS.grep_v(/owner=1/).each do |answer|
      server = server("on join key: #{answer}")
      made = broker(server.address, follow_leader: false)
      call = in_thread { made.acquire("key", 30, 60, 0) }
      if answer.match?(/no_leader|not_active/)
        wait_until("error") { !call.alive? || exchange_of(made).members.links.first.server.follower?(clock.now) }
        clock.advance(Ticketing::Server::FOLLOWER_SECONDS)
      end
      call.join
      first, second = acquires(server, 2)
      assert_equal first["owner"], second["owner"], answer
      wait_until("end of the connection after #{answer}") { server.events("closed").any? { _1["conn"] == first["conn"] } }
      made.close
    end
  end

  def test_12_a_grant_that_comes_too_late_is_given_back
    server = server("on join key: hold")
    made = connected(server)
    call = in_thread { made.acquire("key", 1, 30, 0) }
    acquires(server, 1)
    assert_raises(Ticketing::Timeout) { ends_after(given_up_after, call) }
    server.say("answer granted token=77")
    wait_until("release") { server.events("release").any? { _1["token"] == 77 } }
  end

  def test_13_hands_nothing_out_with_less_time_than_the_work_needs
    server = server("on extend: extended\non extend: not-held")
    made = connected(server)
    assert_in_delta 2, granted_after(1.2, server) { made.acquire("key", 5, 2, 1) }.value.remaining, 0.001, "renewed first"
    assert_raises(Ticketing::InsufficientLease) { granted_after(1.2, server) { made.acquire("key", 5, 2, 1) }.value }
  end

  def test_08_a_lease_that_has_to_begin_anew_first_makes_no_call_longer
    server = server("on extend always: hold")
    made = connected(server)
    call = granted_after(1.2, server) { made.acquire("key", 2, 2, 1) }
    server.event("extend")
    assert_raises(Ticketing::InsufficientLease) { ends_after(0.8, call) }
    server.event("release")
  end

  def test_08_a_lease_that_cannot_begin_anew_ends_a_long_wait_early
    server = server("on extend always: hold")
    made = connected(server)
    call = granted_after(1.2, server) { made.acquire("key", 30, 2, 1) }
    server.event("extend")
    assert_raises(Ticketing::InsufficientLease) { ends_after(Ticketing::Renewal::SECONDS, call) }
  end

  def test_27_a_lease_that_began_anew_ends_as_early_for_its_holder_as_any
    server = server()
    made = connected(server)
    ticket = granted_after(2.5, server) { made.acquire("key", 5, 4, 2) }.value
    assert_operator ticket.remaining - ticket.spare, :>, 1.2, "kept for the end of the work; of the first lease 0.75 s at most"
  end

  def test_14_a_renewed_lease_is_counted_from_the_send
    server = server("on extend: hold")
    ticket = connected(server).acquire("key", 5, 30, 0)
    clock.advance(10)
    call = in_thread { ticket.renew }
    server.event("extend")
    clock.advance(1.5)
    server.say("answer extended")
    assert_in_delta 28.5, call.value.remaining
  end

  def test_18_interrupted_after_the_send_that_connection_ends
    server = server("on join first: hold")
    made = broker(server.address)
    call = in_thread { made.acquire("first", 5, 30, 0) }
    acquires(server, 1)
    call.raise(Interrupt)
    assert_raises(Interrupt) { call.value }
    assert_equal acquires(server).first["owner"], cancels(server, 1).first["owner"]
    assert_empty server.events("closed")
  end

  # The first is interrupted before the next leader is named, the second before that one can be asked.
  def test_18_who_is_interrupted_while_the_leader_is_silent_is_called_off_at_the_next_one
    silent, follower, heir = Array.new(3) { server }
    made = broker([silent, follower, heir].map(&:address))
    sessions_of(made, 3)
    follower.say("now notice #{silent.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == silent.address }
    heir.say("on connect: hold\nnow cut")
    heir.event("connect", 2)
    clock.stop
    silent.say("now silence")
    calls = %w[first second].map { |key| in_thread { made.acquire(key, 60, 60, 0) } }
    owners = wait_until("acquires") { acquires(silent).to_h { _1.values_at("key", "owner") }.then { |found| found if found.size == 2 } }
    interrupt(calls.first)
    follower.say("now notice #{heir.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == heir.address }
    interrupt(calls.last)
    heir.say("now challenge")
    assert_equal owners, cancels(heir, 2).to_h { _1.values_at("key", "owner") }
  end

  def test_21_closing_waits_until_a_new_leader_has_called_off_what_the_silent_one_may_have_granted
    silent, heir = Array.new(2) { server }
    made = broker([silent, heir].map(&:address))
    sessions_of(made)
    clock.stop
    silent.say("now notice #{silent.address}")
    wait_until("hint") { exchange_of(made).members.instance_variable_get(:@leader) == silent.address }
    silent.say("now silence")
    call = in_thread { made.acquire("key", 60, 60, 0) }
    acquires(silent, 1)
    interrupt(call)
    closing = in_thread { made.close }
    wait_until("closing") { exchange_of(made).closed? }
    heir.say("on join: granted token=9\nnow notice #{heir.address}")
    closing.value
    heir.event("release")
    assert_equal [9], heir.events("release").map { _1["token"] }
    assert_equal 0, made.unreleased
  end

  def test_23_a_wait_that_may_use_the_lease_up_is_allowed_and_warned_of_once
    server = server("on join key: queued place=9 ahead=7\non join key: queued place=9 ahead=3\non join key: granted")
    said = Said.new
    positions = []
    made = connected(server, logger: said)
    call = in_thread { made.acquire("key", 60, 6, 2, on_position: positions.method(:<<)) }
    [1, 2].each { |count| wait_until("position") { positions.size == count } && clock.advance(1) }
    assert_in_delta 6, call.value.remaining, 0.001, "copies keep the lease young"
    assert_equal [0, 1, 2], acquires(server, 3).map { _1["age"] }
    assert_equal [7, 3], positions.map(&:ahead)
    assert_nil positions.first.seconds
    assert_in_delta 1, positions.last.seconds, 0.001, "four in a second, and four to go"
    assert_empty said
  end

  def test_27_a_holder_hears_in_time_that_no_server_renews_the_lease
    server = server("on extend always: hold")
    told = Queue.new
    ticket = connected(server).acquire("key", 0, 4, 1).keep_alive
    ticket.on_lost { told << ticket.remaining }
    clock.advance(1)
    server.event("extend")
    clock.advance(2)
    assert_in_delta 1, told.pop, 0.001, "the work still fits in"
    assert_equal 1, server.events("extend").size, "one at a time"
  end
end
