# frozen_string_literal: true

require_relative "support"

# A broker works until the last exit handler has run. It then releases every key, and the process ends.
# scripts/test-exits has the scenarios that all clients share.
class ExitTest < Minitest::Test
  parallelize_me!

  # Asks for a key without waiting, on a broker of its own.
  PRELUDE = <<~RUBY
    $stdout.sync = true
    broker = Ticketing::TicketBroker.new(ARGV[0]).wait_ready(PATIENCE)
    def state(key)
      Ticketing::TicketBroker.new(ARGV[0]).acquire(key, 0, 250, 0) { "free" }
    rescue Ticketing::Timeout
      "held"
    end
  RUBY

  def setup
    @daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))
  end

  def program(code, address = @daemon.address) = ruby(PRELUDE + code, address)

  def assert_free(*keys)
    made = broker(@daemon.address)
    keys.each { |key| assert_equal key, made.acquire(key, 0, 250, 0).key }
  end

  def test_handlers_of_any_age_find_the_keys_held_and_the_broker_open
    assert_equal "held\nheld\nnext\nheld\n", program(<<~RUBY)
      inside, go_on = Queue.new, Queue.new
      job = nil
      at_exit { puts state("ticket") }
      at_exit do
        puts state("block")
        go_on << true
        job.join
      end
      job = Thread.new do
        broker.acquire("block", PATIENCE, 250, 0) { inside.push(true) && go_on.pop }
        puts broker.acquire("next", PATIENCE, 250, 0).key
      end
      inside.pop
      broker.acquire("ticket", PATIENCE, 250, 0)
      at_exit { puts state("ticket") }
    RUBY
    assert_free "block", "next", "ticket"
  end

  def test_a_ticket_stays_held_while_a_killed_thread_runs
    assert_equal "held\n", program(<<~RUBY)
      ticket = broker.acquire("key", PATIENCE, 250, 0)
      started = Queue.new
      Thread.new do
        started.push(true) && sleep
      ensure
        sleep 0.01 until ticket.lost?
        sleep 0.2 # an early release gets the time to show
        puts Ticketing::ReservationClient.new("#{@daemon.listener("http")}").lookup("key").values
      end
      started.pop
    RUBY
    assert_free "key"
  end

  def test_a_child_releases_its_own_keys_only
    assert_equal "held\nfree\nheld\n", program(<<~RUBY)
      broker.acquire("parent", PATIENCE, 250, 0)
      child = fork do
        at_exit { puts state("child") }
        broker.acquire("child", PATIENCE, 250, 0)
      end
      Process.wait(child)
      puts state("child"), state("parent")
    RUBY
    assert_free "parent"
  end

  def test_a_connection_that_is_made_during_the_exit_carries_the_release
    server = keep(Programs::Faulty.new(places: true)).say("on release x3: cut")
    program('broker.acquire("key", PATIENCE, 250, 0)', server.address)
    assert_equal "key", server.event("release", 4)["key"]
  end

  def test_the_process_ends_during_a_dial
    silent = keep(TCPServer.new("127.0.0.1", 0))
    assert_empty ruby("Ticketing::TicketBroker.new(ARGV[0])", silent.local_address.inspect_sockaddr)
  end

  def test_threads_that_a_middleware_or_the_logger_starts_can_be_killed
    assert_equal "true\ntrue\n", ruby(<<~RUBY, @daemon.address)
      STARTED = {connect: Queue.new, warn: Queue.new}
      module Hooks
        def self.warn(_) = STARTED[:warn] << Thread.new { sleep }

        def connect(_)
          STARTED[:connect] << Thread.new { sleep }
          super
        end
      end
      broker = Ticketing::TicketBroker.new(ARGV[0], logger: Hooks, middlewares: [Hooks]).wait_ready(PATIENCE)
      exchange = broker.instance_variable_get(:@exchange)
      exchange.warn("for a link's thread to log")
      exchange.members.links.each(&:ring)
      STARTED.each_value { |threads| p !threads.pop.kill.join(PATIENCE).nil? }
      $stdout.flush
      exit!(0) # a failure must not hang
    RUBY
  end

  def test_a_link_that_the_exit_finds_in_a_middleware_carries_the_release
    program(<<~RUBY)
      broker.acquire("key", PATIENCE, 250, 0)
      exchange = broker.instance_variable_get(:@exchange)
      Thread.pass until exchange.members.sessions.size == 2
      INSIDE = Queue.new
      Ticketing.register(Module.new { def connect(_) = super.tap { INSIDE.push(true) && sleep if Thread.main.alive? } })
      exchange.exclusively { exchange.members.sessions.dup.each { |session| session.abort(Ticketing::ConnectionEnded.new) } }
      2.times { INSIDE.pop }
    RUBY
    assert_free "key"
  end

  def test_the_process_ends_if_closing_raises
    assert_match(/broken close/, program('Ticketing::Exchange.prepend(Module.new { def close(_) = raise("broken close") })'))
  end

  def test_a_program_that_kills_every_thread_keeps_its_keys_and_can_end
    assert_equal "held\n", program(<<~RUBY)
      broker.acquire("key", PATIENCE, 250, 0)
      (Thread.list - [Thread.current]).each { |thread| thread.kill.join }
      puts state("key")
    RUBY
  end

  def test_an_interrupt_that_the_program_survives_leaves_the_exit_its_time
    assert_equal "released\n", ruby(<<~RUBY, @daemon.listener("http"))
      $skipped = 0
      Ticketing::Clock.singleton_class.prepend(Module.new { def now = super + $skipped })
      begin
        raise Interrupt
      rescue Interrupt
        Ticketing::Shutdown.wait(0..) { |seconds| $skipped += seconds } # as releases do during an outage
      end
      Ticketing::ReservationClient.new(ARGV[0]).hold(keys: "key") { nil }
      Ticketing::Cleanup.new(nil).submit("path") { Thread.main.alive? ? 0.01 : puts("released") }
    RUBY
  end

  def test_closed_brokers_are_collected
    assert_operator program(<<~RUBY).to_i, :<, 10
      30.times { Ticketing::TicketBroker.new(ARGV[0]).tap { |made| made.acquire("key", PATIENCE, 250, 0) }.close }
      GC.start
      puts ObjectSpace.each_object(Ticketing::Exchange).count
    RUBY
  end
end
