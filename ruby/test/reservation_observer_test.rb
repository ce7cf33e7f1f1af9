# frozen_string_literal: true

require_relative "scripted_http"

# What an observer sees of calls, and that it cannot harm them.
class ReservationObserverTest < Minitest::Test
  parallelize_me!

  Rejected = Ticketing::ReservationError
  DEAD = "127.0.0.1:1"

  # Neither Debian nor conda-forge has OpenTelemetry's gems. This stands in for the methods that the guide calls, with their keywords.
  OPEN_TELEMETRY = <<~RUBY
    module OpenTelemetry
      module Context
        def self.current = Thread.current[:span]
      end

      Span = Struct.new(:fields, :start) do
        def finish(end_timestamp: nil) = puts([*fields, end_timestamp > start].join(" "))
      end

      def self.tracer_provider = self
      def self.tracer(_name) = self

      def self.start_span(name, with_parent: nil, attributes: nil, start_timestamp: nil, kind: nil)
        Span.new([name, with_parent, kind, *attributes.values], start_timestamp)
      end
    end
  RUBY

  def setup
    @calls = []
    @warnings = Said.new
  end

  def address = @address ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0")).listener("http")

  def client(addresses = address, observer: @calls.method(:push), **options)
    keep(Ticketing::ReservationClient.new(addresses, observer: observer, logger: @warnings, **options))
  end

  def seen(count)
    wait_until("#{count} calls") { @calls.size >= count }
    @calls.map { |call| [call.operation, call.result, *call.id].join(" ") }
  end

  def test_each_call_has_its_operation_result_and_id
    shop = client
    cart = shop.create(id: "a+%.", keys: "seat-1", lease: 900)
    assert_raises(Rejected::Unavailable) { shop.create(id: "b", keys: "seat-1") }
    shop.create(id: "c", keys: "seat-1", queue: true).poll
    cart.renew
    cart.change(%w[seat-1 seat-2])
    assert_raises(Rejected::Conflict) { shop.create(id: "a+%.", keys: "seat-1", lease: 900) }
    assert_raises(Rejected::NotFound) { shop.find("wait") }
    assert_raises(Ticketing::InvalidInput) { shop.create(id: "d", keys: "seat-3", lease: 10**6) }
    shop.lookup("seat-1")
    shop.seat_map(%w[seat-1]).states
    assert_raises(Rejected::UnknownSemaphore) { shop.semaphore("a/b") }
    cart.release

    expected = ["create ok a+%.", "create unavailable b", "create waiting c", "wait waiting c", "renew ok a+%.", "change ok a+%.",
                "create conflict a+%.", "read not_found wait", "create invalid d", "lookup ok", "map ok", "semaphore unknown_semaphore",
                "delete ok a+%."]
    assert_equal expected.sort, seen(expected.size).sort
    assert_empty @warnings
  end

  def test_a_failover_is_one_call_with_its_last_member
    before = Time.now
    client([DEAD, address]).create(id: "a", keys: "seat-1")
    assert_equal ["create ok a"], seen(1)
    assert_equal "http://#{address}", @calls.first.member
    assert_operator @calls.first.started_at, :>=, before
    assert_predicate @calls.first.duration, :positive?
  end

  def test_an_outage_is_indeterminate_unless_the_call_has_its_own_limit
    shop = client(DEAD, timeout: 0.01)
    assert_raises(Ticketing::NotConnected) { shop.find("a") }
    assert_raises(Ticketing::NotConnected) { shop.find("b", timeout: 0.01) }
    assert_equal ["read indeterminate a", "read timeout b"], seen(2).sort
  end

  def test_an_interrupt_cancels_a_call
    server = keep(ScriptedHttp.new { sleep })
    shop = client(server.address)
    caller = in_thread { shop.find("a") }
    wait_until("a request") { server.requests.any? }
    caller.kill.join
    assert_equal ["read canceled a"], seen(1)
  end

  def test_a_proxys_code_is_no_result
    server = keep(ScriptedHttp.new { [404, {code: "No route to /v1/reservations/a"}] })
    assert_raises(Rejected) { client(server.address).find("a") }
    assert_equal ["read unexpected a"], seen(1)
  end

  def test_a_stuck_observer_stops_neither_renewals_nor_the_release
    clock.stop
    server = keep(ScriptedHttp.new { |request| request.verb == "DELETE" ? [204] : ScriptedHttp.held(6) })
    gate = Queue.new
    client(server.address, observer: ->(call) { @calls << call if gate.pop.nil? }).hold(keys: "k", lease: 6) do
      wait_until("a renewal") do
        clock.advance(0.1) if clock.now < 1003
        server.requests.any? { |request| request.target.include?("/renew") }
      end
    end
    assert_equal "DELETE", server.requests.last.verb
    gate.close
    seen(3)
    assert_equal %w[create delete renew], @calls.map(&:operation).uniq.sort
    clock.run
  end

  def test_failing_hooks_are_logged_once_and_change_nothing
    observer = lambda do |call|
      @calls << call
      raise NotImplementedError, "broken"
    end
    shop = client(observer: observer, observer_context: -> { raise "broken" })
    3.times { assert_predicate shop.create(id: "a", keys: "seat-1"), :held? }
    assert_equal ["create ok a"] * 3, seen(3)
    assert_equal(%w[observer_context the], @warnings.map { |warning| warning.split[1] })
  end

  def test_the_backlog_is_bounded
    gate = Queue.new
    observer = Ticketing::Observer.new(->(call) { @calls << call if gate.pop.nil? }, nil, @warnings)
    call = Ticketing::ObservedCall.new(operation: "read", result: "ok")
    observer.report(call)
    wait_until("the first call") { gate.num_waiting == 1 }
    (Ticketing::Observer::MAX_PENDING + 100).times { observer.report(call) }
    gate.close
    wait_until("the backlog") { @calls.size > Ticketing::Observer::MAX_PENDING }
    observer.flush
    assert_equal [Ticketing::Observer::MAX_PENDING + 1, 1], [@calls.size, @warnings.size]
  end

  def test_a_forked_child_reports_only_its_own_calls_and_a_stuck_observer_does_not_delay_the_exit
    assert_equal "child\n", ruby(<<~RUBY, address)
      parent = Process.pid
      seen = Queue.new
      client = Ticketing::ReservationClient.new(ARGV[0], observer: ->(call) { Process.pid == parent ? sleep : seen << call.id })
      %w[first second].each { |id| client.create(id: id, keys: id) }
      child = fork do
        client.create(id: "child", keys: "child")
        puts seen.pop
      end
      Process.wait(child)
    RUBY
  end

  def test_the_guides_lines_give_child_spans
    lines = File.read("#{Programs::ROOT}/ruby/README.md", encoding: "UTF-8")[/^```ruby spans\n(.*?)^```/m, 1]
    assert_equal "ticketing create checkout client ok http://#{address} cart-1 true\n", ruby(<<~RUBY)
      #{OPEN_TELEMETRY}
      #{lines.sub("127.0.0.1:5290", address)}
      Thread.current[:span] = "checkout"
      client.create(id: "cart-1", keys: "seat-1")
      client.close
      (Thread.list - [Thread.current]).each(&:join)
    RUBY
  end
end
