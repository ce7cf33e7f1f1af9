# frozen_string_literal: true

require_relative "direct"
require_relative "places_rules_test"
require_relative "hello_test"
require_relative "waiting_test"

# The rules with the direct path open. It needs servers that report their role, so the first of a
# broker's servers leads until a notice names another. Only tests that this changes are rewritten.
class DirectRulesTest < PlacesRulesTest
  include Direct

  parallelize_me!

  def without_calls
    %w[04_asks_on 04_waits 05_what_is_asked 06_a_lease_is_kept 10_an_acquire_of_which 16 18_interrupted_before 20_a_client_token
       26_connecting]
  end

  def without_leader
    %w[02 03 09_a_late_send 09_time_up_before 20_errors 27_a_lease_begins_anew 27_one_who_fails 27_who_asks_late]
  end

  # The server ends a timed wait itself, so its caller waits longer.
  def given_up_after = 0.95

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

  # Full buffers end the connection here; see DirectPathTest.
  def test_04_a_new_leader_is_asked_at_once_for_what_the_silent_one_has_not_taken
    silent, leader = Array.new(2) { server }
    made = connected(silent, leader)
    held = made.acquire("held", 5, 60, 0)
    silent.say("now stall")
    calls = %w[first second].map { |key| waiting { made.acquire(key, 20, 60, 0).key } }
    waiting { held.close }
    leader.say("now notice #{leader.address}")
    assert_equal %w[first second], calls.map(&:value)
    acquires(leader, 2)
    assert_equal(%w[held first second], leader.events.select { %w[join release].include?(_1["event"]) }.map { _1["key"] })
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

  def test_06_a_wait_above_255_seconds_is_refused_before_anything_is_sent
    server = server()
    made = connected(server)
    assert_raises(Ticketing::UnsupportedDuration) { made.acquire("key", 3601, 10, 2) }
    made.acquire("key", 3600, 10, 2)
    assert_equal([3600], acquires(server, 1).map { _1["wait"] })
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
end

class DirectHelloTest < HelloTest
  include Direct

  parallelize_me!

  # Like a server without a hello, it does not know its sequence.
  def greeting = "hello sequence=0"
  def without_calls = %w[follows_the_advertised reconnects_until does_not_advise]
  def without_leader = %w[strict names_the_leader does_not_follow]
end

class DirectWaitingTest < WaitingTest
  include Direct

  parallelize_me!

  def without_calls = %w[waiters_return]
end
