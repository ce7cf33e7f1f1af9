# frozen_string_literal: true

require_relative "support"

class MiddlewaresTest < Minitest::Test
  module Trace
    CALLS = Queue.new

    def connect(address)
      CALLS << [:connect, address]
      super
    end

    def acquire(terms)
      super.tap { |ticket| CALLS << [:acquire, terms.wait, ticket.token] }
    end

    def release(ticket)
      super.tap { |result| CALLS << [:release, ticket.token, result] }
    end
  end

  def calls
    Array.new(Trace::CALLS.size) { Trace::CALLS.pop }
  end

  def setup
    @address = keep(Programs::Daemon.new).address
    calls
  end

  def test_calls_pass_through_the_middlewares_of_a_broker
    made = broker(@address, middlewares: [Trace])
    assert_includes calls, [:connect, @address]
    made.acquire("key", PATIENCE, 250, 0).release
    made.acquire("key", PATIENCE, 250, 0) { nil }
    assert_equal [[:acquire, PATIENCE, 1], [:release, 1, :released], [:acquire, PATIENCE, 2], [:release, 2, :background]], calls.reject { _1[0] == :connect }
  end

  def test_a_middleware_for_all_brokers
    program = <<~'RUBY'
      broker = Ticketing::TicketBroker.new(ARGV[0])
      Ticketing.register(Module.new { def acquire(terms) = super.tap { |ticket| puts "got #{ticket.key}" } })
      broker.acquire("key", PATIENCE, 250, 0).release
    RUBY
    assert_equal "got key\n", ruby(program, @address)
  end

  # What was acquired is given back when a middleware fails afterwards.
  def test_a_middleware_that_raises_leaves_no_key_behind
    made = broker(@address, middlewares: [Module.new { def acquire(terms) = super && raise("no") }])
    assert_raises(RuntimeError) { made.acquire("key", PATIENCE, 250, 0) }
    broker(@address).acquire("key", PATIENCE, 250, 0)
  end

  def test_a_broker_connects_again_after_a_script_error_in_a_middleware
    [LoadError, NotImplementedError].each do |kind|
      failures = Queue.new([kind] * 2).close
      failing = Module.new do
        define_method(:connect) do |address, &dial|
          failure = failures.pop
          raise failure if failure

          super(address, &dial)
        end
      end
      made = broker(@address, middlewares: [failing])
      assert_equal :released, made.acquire("key", PATIENCE, 250, 0).release
    end
  end

  def test_events_of_active_support
    begin
      require "active_support"
      require "active_support/notifications"
    rescue LoadError => error
      skip "#{error.message}: install ruby-activesupport"
    end
    events = []
    made = broker(@address)
    ActiveSupport::Notifications.subscribed(->(*event) { events << event }, /\.ticketing\z/) do
      made.acquire("key", PATIENCE, 250, 0) do
        assert_raises(Ticketing::Timeout) { made.acquire("key", 0, 250, 0) }
      end
    end
    assert_equal %w[acquire.ticketing acquire.ticketing release.ticketing], events.map(&:first)
    got, failed, released = events.map(&:last)
    assert_equal ["key", PATIENCE, 250, 1], [*got.values_at(:key, :wait, :lease), got[:ticket].token]
    assert_equal "Ticketing::Timeout", failed[:exception].first
    assert_equal :background, released[:result]
  end
end
