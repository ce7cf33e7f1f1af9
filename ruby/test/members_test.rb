# frozen_string_literal: true

require_relative "scripted"

# Scripted servers that name their members.
module NamedMembers
  include Scripted

  DIE = "on connect always: cut\nnow cut"

  def naming(*addresses) = %(raw "P#{addresses.join(" ")}\\n")

  def leader_of(*others)
    server.tap { |leader| leader.say("hello key=#{leader.address}; #{naming(leader.address, *others)}") }
  end

  def member = server.tap { |made| made.say("hello key=#{made.address}") }
  def roster_of(made) = made.instance_variable_get(:@config).roster
  def learned_by(made) = exchange_of(made).then { |exchange| exchange.exclusively { exchange.members.links.map(&:address) } }
  def resting_links(made) = exchange_of(made).members.links.count { _1.instance_variable_get(:@rests_until).to_f > clock.now }

  # Tells the open connections of a change, and waits until the broker knows it.
  def name_members(leader, made, *addresses)
    leader.say("now #{naming(*addresses)}")
    wait_until("members") { roster_of(made).addresses == addresses }
  end

  def kill(server, made)
    server.say(DIE)
    exchange = exchange_of(made)
    wait_until("end of its sessions") { exchange.exclusively { !exchange.members.discovery.connected?(server.address) } }
  end
end

# How the client learns the members from the leader, and when it dials them.
class MembersTest < Minitest::Test
  include NamedMembers
  parallelize_me!

  LONG_NAMES = %w[a b c].map { "#{_1 * 200}.invalid:1" }.freeze

  def test_an_open_connection_learns_of_new_members
    former = member
    heir = member
    leader = leader_of(former.address)
    made = connected(leader)
    ticket = made.acquire("key", 0, 250, 0)
    name_members(leader, made, leader.address, *LONG_NAMES)
    name_members(leader, made, leader.address, heir.address)
    assert_equal [leader.address], learned_by(made).uniq
    kill(leader, made)
    clock.run
    assert_equal :released, ticket.release
    assert_equal [1, 0], [heir.events("release").size, former.events("connect").size]
  end

  def test_a_leader_that_is_named_during_a_failing_attempt_is_dialed_again_at_once
    clock.stop
    leader = member.say("on connect: silence")
    follower = server("hello flags=0")
    made = broker([leader.address, follower.address], ready: false)
    sessions_of(made, 1)
    leader.event("connect")
    follower.say("now notice #{leader.address}")
    wait_until("the notice") { exchange_of(made).members.discovery.hint }
    leader.say("now cut")
    assert_equal [follower.address, leader.address], sessions_of(made, 2).map(&:address)
  end

  def test_a_link_pauses_if_a_middleware_rejects_its_connection_to_the_leader
    clock.stop
    leader = member
    rejecting = Module.new { def connect(_) = super.tap { raise "rejected" } }
    made = broker([leader.address, server(DIE).address], ready: false, middlewares: [rejecting])
    wait_until("resting links") { resting_links(made) == 2 }
    assert_equal 1, leader.events("connect").size
  end

  def test_two_links_to_one_leader_do_not_end_each_others_pause
    clock.stop
    leader = member
    turns = Queue.new([:first])
    rejecting = Module.new do
      define_method(:connect) do |address, &dial|
        turns.pop
        super(address, &dial)
        raise "rejected"
      end
    end
    made = broker([leader.address], ready: false, middlewares: [rejecting])
    wait_until("the first link's pause") { resting_links(made) == 1 }
    turns.close
    wait_until("resting links") { resting_links(made) == 2 }
    assert_equal 2, leader.events("connect").size
  end

  def test_a_restricted_broker_dials_no_member
    heir = member
    leader = leader_of(heir.address)
    made = connected(leader, follow_leader: false)
    name_members(leader, made, leader.address, heir.address)
    kill(leader, made)
    clock.run(5)
    assert_raises(Ticketing::Timeout) { made.acquire("key", 5, 30, 0) }
    assert_empty heir.events("connect")
  end

  {
    "another_cluster" => "hello sequence=2", "a_new_node" => "hello sequence=0 flags=0", "a_server_without_hello" => "places off"
  }.each do |name, script|
    define_method("test_#{name}_at_a_learned_address_is_not_used") do
      stranger = server(script)
      leader = leader_of(stranger.address)
      made = connected(leader)
      name_members(leader, made, leader.address, stranger.address)
      kill(leader, made)
      clock.run
      call = in_thread { made.acquire("key", 60, 30, 0) }
      stranger.event("login", script == "places off" ? 4 : 2) # a dial of the base protocol takes three connections
      assert_empty acquires(stranger)
      assert_predicate call, :alive?
    end
  end

  def test_a_former_address_waits_while_a_member_answers
    leader = leader_of
    made = connected(leader, logger: said = Said.new)
    name_members(leader, made, leader.address)
    name_members(leader, made, server("hello flags=0").address)
    leader.say("hello sequence=2\nnow cut")
    clock.run
    leader.event("question", 6)
    assert_empty said.grep(/another cluster/)
    clock.advance(Ticketing::Roster::GONE_SECONDS)
    assert_equal "key", made.acquire("key", 20, 30, 0).key
    wait_until("a warning of the successor") { said.any?(/now leads to another cluster/) }
  end

  def test_a_load_balancer_is_reconnected_without_the_members
    hidden = Array.new(3) { server("on connect always: stall") }
    names = hidden.map(&:address)
    balancer = server("hello key=#{names[0]}; #{naming(*names)}")
    made = connected(balancer, logger: said = Said.new)
    name_members(balancer, made, *names.drop(1))
    balancer.say("now cut")
    sessions_of(made, 0)
    wait_until("resting links") { exchange_of(made).members.links.all? { _1.instance_variable_get(:@rests_until).to_f > clock.now } }
    clock.advance(0.2)
    assert_equal "key", made.acquire("key", 20, 30, 0).key
    assert_empty hidden.flat_map { _1.events("connect") }
    assert_empty said
  end

  def test_an_outdated_list_warns_once
    leader = leader_of
    made = connected(leader, logger: said = Said.new)
    name_members(leader, made, leader.address, "b:1")
    assert_empty said
    name_members(leader, made, "a:1", "b:1")
    name_members(leader, made, "a:1", "c:1")
    wait_until("a warning") { said.any? }
    assert_equal 1, said.size
    assert_match(/outdated: #{leader.address} is no member; list a:1,b:1/, said[0])
  end

  def test_an_alias_is_outdated_only_if_its_member_has_left_and_it_keeps_failing
    clock.stop
    warnings = {["x:1 y:1", 60] => 0, ["y:1 z:1", 9] => 0, ["y:1 z:1", 10] => 1}
    warnings.each do |(members, seconds), expected|
      listed = Ticketing::Server.new("alias:1")
      listed.failing_since = clock.now - seconds
      roster = Ticketing::Roster.new([listed.address])
      roster.connected(listed.address, Struct.new(:advertised).new("x:1"))
      roster.update(members, Ticketing::Hello::BASE)
      assert_equal expected, roster.to_enum(:check, [listed]).count, [members, seconds]
    end
  end

  def test_any_members_frame_is_read_or_refused
    random = Random.new(1)
    pieces = ["a:1", " ", "[::1]:2", "\n", "\0", "\xff".b, ":", "x" * 700, "tcp://", "\xff\xfe".b, "\xef\xbb\xbf".b].map(&:b)
    2000.times do
      roster = Ticketing::Roster.new([])
      frame = ["P", *Array.new(random.rand(12)) { pieces.sample(random: random) }, "\n"].join.b
      Ticketing::Frames::Reader.new.feed(frame) { |reply| roster.update(reply.text, Ticketing::Hello::BASE) }
      assert roster.addresses.all?(/\A[!-~]+:\d+\z/), frame.inspect
    rescue Ticketing::ConnectionEnded => error
      assert_match(/protocol error/, error.message)
    end
  end
end

# The same in programs of their own.
class MembersProcessTest < Minitest::Test
  include NamedMembers
  parallelize_me!

  def test_a_forked_child_inherits_the_members
    heir = member
    leader = leader_of(heir.address)
    leader.say("on connect: challenge\non connect always: cut") # only the parent gets through
    output = ruby(<<~RUBY, leader.address)
      broker = Ticketing::TicketBroker.new([ARGV[0], "127.0.0.1:1"])
      broker.acquire("parent", PATIENCE, 250, 0).release
      Process.wait(fork { broker.acquire("child", PATIENCE, 250, 0) { puts "granted" } })
    RUBY
    assert_includes output, "granted"
    assert_equal ["child"], acquires(heir).map { _1["key"] }
  end

  def test_a_forked_child_tries_its_list_first
    heir = member
    leader = leader_of(heir.address)
    output = ruby(<<~RUBY, leader.address)
      broker = Ticketing::TicketBroker.new(ARGV[0])
      broker.acquire("parent", PATIENCE, 250, 0).release
      def (Ticketing::Clock).now = 0.0 # so that a slow machine does not use up the list's time
      Process.wait(fork { broker.acquire("child", PATIENCE, 250, 0) { puts "granted" } })
    RUBY
    assert_includes output, "granted"
    assert_empty heir.events("connect")
  end

  def test_a_broker_survives_a_lack_of_descriptors_while_it_seeks
    leader = leader_of("127.0.0.1:1")
    leader.say("on join: granted\non join: cut")
    output = ruby(<<~RUBY, leader.address)
      broker = Ticketing::TicketBroker.new([ARGV[0], "127.0.0.1:2"])
      broker.acquire("first", PATIENCE, 250, 0).release
      def (Ticketing::Bell).new = raise(Errno::EMFILE)
      broker.acquire("second", PATIENCE, 250, 0) { puts "granted" }
    RUBY
    assert_includes output, "granted"
  end

  def test_a_signal_handler_can_make_a_broker
    output = ruby(<<~RUBY, member.address)
      made = Queue.new
      trap("USR1") { made << Ticketing::TicketBroker.new(ARGV[0]) }
      Process.kill("USR1", Process.pid)
      made.pop.acquire("key", PATIENCE, 250, 0) { puts "granted" }
    RUBY
    assert_includes output, "granted"
  end
end
