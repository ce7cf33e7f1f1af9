# frozen_string_literal: true

require_relative "scripted"

# Rule 10 with several requests on one connection.
class ResendTest < Minitest::Test
  include Scripted
  parallelize_me!

  # The length of a base-protocol acquire of a key with two bytes.
  FRAME = 14

  def places? = false

  # Returns a broker with one connection, whose acquires get no answer, and the channel of that connection.
  def unanswered(server)
    made = broker([server.address, server("on connect always: stall").address])
    session = sessions_of(made, 1).first
    clock.stop
    server.say("on acquire conn=#{server.events("connect").last["conn"]} always: hold")
    [made, session.instance_variable_get(:@channel)]
  end

  def start(broker, key)
    waiting do
      broker.acquire(key, 60, 200, 0).key
    rescue Ticketing::Indeterminate
      :indeterminate
    end
  end

  # One acquire has a write of its own, and three share the next. That takes so many bytes, and then the connection fails.
  [0, 1, FRAME - 1, FRAME, FRAME + 1, 2 * FRAME, 3 * FRAME].each do |taken|
    define_method(:"test_only_acquires_without_a_written_byte_are_resent_after_#{taken}_bytes") do
      server = server()
      made, channel = unanswered(server)
      calls = [start(made, "k0")]
      acquires(server, 1)
      failing = false
      channel.define_singleton_method(:write) do |bytes|
        raise Errno::EPIPE if failing
        return 0 if bytes.bytesize < 3 * FRAME

        failing = true
        super(bytes.byteslice(0, taken))
      end
      calls += %w[k1 k2 k3].map { |key| start(made, key) }
      wait_until("write") { failing }
      server.say("now cut")
      clock.run(5)

      begun = 1 + taken.fdiv(FRAME).ceil
      assert_equal [:indeterminate] * begun + %w[k0 k1 k2 k3].drop(begun), calls.map(&:value)
      keys = acquires(server).map { _1["key"] }
      assert_equal keys.uniq, keys
    end
  end

  # TLS may have sent a part of what it reports as failed.
  def test_no_acquire_of_a_failed_tls_write_is_resent
    server = server()
    made, channel = unanswered(server)
    channel.define_singleton_method(:tls?) { true }
    channel.define_singleton_method(:write) { |_bytes| raise Errno::EPIPE }
    call = start(made, "k0")
    clock.run(5)
    assert_equal :indeterminate, call.value
    assert_empty acquires(server)
  end
end

# Replies that almost match a request. The right reply follows the connection's end.
class SimilarRepliesTest < Minitest::Test
  include Scripted
  parallelize_me!

  KEYS = %w[seat-1 seat-123 eat-12 Seat-12].freeze
  TOKEN = 7
  FIELDS = KEYS.map { "key=#{_1}" } + [TOKEN + 1, TOKEN + 2**32].map { "token=#{_1}" }

  def ready(server)
    connected(server).tap { clock.run(5) }
  end

  def test_a_similar_grant_is_no_ticket
    server = server()
    made = ready(server)
    (KEYS.map { "key=#{_1}" } + [1, 2**32]).each do |difference|
      before = acquires(server).size
      server.say("on join: hold\non join: granted token=#{TOKEN}")
      call = in_thread { made.acquire("seat-12", 60, 200, 0) }
      owner = acquires(server, before + 1).last["owner"]
      field = difference.is_a?(Integer) ? "owner=#{owner ^ difference}" : difference
      server.say("answer granted token=99 #{field}; cut")
      assert_equal TOKEN, call.value.token, field
    end
  end

  def test_a_similar_reply_renews_nothing
    server = server("on join always: granted token=#{TOKEN}")
    made = connected(server)
    ["released", *FIELDS.map { "extended #{_1}" }].each do |reply|
      ticket = made.acquire("seat-12", 60, 200, 0)
      server.say("on extend: #{reply}; cut\non extend: not-held")
      assert_raises(Ticketing::Lost, reply) { ticket.renew }
      reconnect(made)
    end
  end

  def test_a_similar_reply_confirms_no_release
    server = server("on join always: granted token=#{TOKEN}")
    made = connected(server)
    ["extended", *FIELDS.map { "released #{_1}" }].each do |reply|
      ticket = made.acquire("seat-12", 60, 200, 0)
      server.say("on release: #{reply}; cut\non release: not-held")
      assert_equal :not_held, ticket.release, reply
      reconnect(made)
    end
  end

  def reconnect(broker)
    clock.run(5)
    sessions_of(broker)
    clock.stop
  end

  def test_a_repeated_grant_is_released_unless_it_is_the_tickets
    server = server("on join: granted token=7; granted token=7; granted token=8")
    ticket = connected(server).acquire("seat-12", 5, 30, 0)
    server.event("release")
    assert_equal [8], server.events("release").map { _1["token"] }
    refute_predicate ticket, :lost?
  end

  def test_a_forbidden_key_spares_similar_ones
    made = connected(server("on join seat-12 always: error bad_key"))
    assert_raises(Ticketing::Forbidden) { made.acquire("seat-12", 60, 200, 0) }
    reconnect(made)
    assert_equal KEYS, KEYS.map { made.acquire(_1, 60, 200, 0).key }
  end

  def test_the_direct_path_takes_only_its_own_grant
    made = connected(server)
    exchange = exchange_of(made)
    hello = sessions_of(made).first.hello
    call = Ticketing::DirectAcquire.new(exchange, Ticketing::Terms.new("seat-12", 5, 30, 0), false)
    call.sent_at = clock.now
    right = {op: "W", token: TOKEN, owner: call.owner, age: 0, key: "seat-12", ending: "\n"}
    differences = [{op: "G"}, {token: 0}, {owner: call.owner ^ 1}, {owner: call.owner ^ 2**32}, {ending: ""}, *KEYS.map { {key: _1} }]
    take = ->(difference) { exchange.exclusively { call.take(right.merge(difference).values.pack("aQ>Q>Na*a*"), hello) } }
    differences.each { |difference| assert_nil take.call(difference), difference }
    assert take.call({})
  end

  def test_the_direct_path_takes_only_its_own_confirmation
    made = connected(server("on join: granted token=#{TOKEN}"))
    session = sessions_of(made).first
    hello = session.hello
    ticket = made.acquire("seat-12", 5, 30, 0)
    release = Ticketing::DirectRelease.new(exchange_of(made).returns, ticket, 1, ticket.instance_variable_get(:@grant))
    frame = release.frame(session, clock.now)
    others = [frame.chop, frame.sub("R", "N"), Ticketing::Frames.release(TOKEN + 1, "seat-12")]
    (others + KEYS.map { Ticketing::Frames.release(TOKEN, _1) }).each { |bytes| assert_nil release.take(bytes, hello), bytes }
    assert(exchange_of(made).exclusively { release.take(frame, hello) })
  end

  def test_a_session_is_not_named_by_a_similar_address
    server = server("hello key=node-12.test:5225")
    session = sessions_of(connected(server)).first
    assert session.named?("node-12.test:5225")
    similar = %w[node-12.test:522 node-12.test:52250 node-1.test:5225 xnode-12.test:5225 node-12.test.x:5225]
    (similar + [server.address.chop, "#{server.address}0"]).each { |address| refute session.named?(address), address }
  end
end
