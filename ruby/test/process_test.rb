# frozen_string_literal: true

require_relative "support"

# Exits, signals, locales and restarts, with the real server.
class ProcessTest < Minitest::Test
  parallelize_me!

  def setup
    @daemon = keep(Programs::Daemon.new)
  end

  def program(code, ...) = ruby("broker = Ticketing::TicketBroker.new(#{@daemon.address.inspect})\n#{code}", ...)

  def assert_free(keys)
    made = broker(@daemon.address)
    keys.each { |key| assert_equal key, made.acquire(key, PATIENCE, 250, 0).key }
  end

  def test_a_block_frees_its_key_before_a_hard_exit
    program('("a".."j").each { |key| Process.wait(fork { broker.acquire(key, PATIENCE, 250, 0) { sleep 0.01 }; exit!(0) }) }')
    assert_free "a".."j"
  end

  def test_a_signal_handler_can_renew_release_and_close
    assert_equal ":released\n", program(<<~RUBY)
      $stdout.sync = true
      a, b, = %w[a b c].map { |key| broker.acquire(key, PATIENCE, 250, 0).keep_alive }
      trap("TERM") { p a.renew.release; b.close; broker.close; exit!(0) }
      Process.kill(:TERM, Process.pid)
      sleep
    RUBY
    assert_free %w[a b c]
  end

  # As Async stops a task: by raising from the scheduler.
  def test_a_fiber_that_is_stopped_while_it_waits_keeps_its_exception
    assert_equal "stopped\n", program(<<~RUBY)
      class Stopper
        def kernel_sleep(*) = raise(Interrupt)
        def block(*) = Thread.pass
        def unblock(*) = nil
        def io_wait(*) = nil
        def fiber_interrupt(*) = nil
      end
      broker.acquire("a", PATIENCE, 250, 0)
      Fiber.set_scheduler(Stopper.new)
      fiber = Fiber.new do
        broker.acquire("a", PATIENCE, 250, 0)
      rescue Interrupt
        puts "stopped"
      end
      fiber.resume
    RUBY
    assert_free %w[a]
  end

  def test_a_signal_inside_the_library_does_not_deadlock
    assert_equal ":background\n:released\n", program(<<~RUBY)
      ticket = broker.acquire("a", PATIENCE, 250, 0)
      trap("TERM") { p ticket.release }
      broker.instance_variable_get(:@exchange).exclusively { Process.kill(:TERM, Process.pid) }
      p ticket.release
    RUBY
  end

  def test_utf8_keys_in_the_c_locale
    assert_equal "2\n", program("p broker.acquire(ARGV[0], PATIENCE, 250, 0).key.size", "좌석", env: {"LC_ALL" => "C"})
  end

  def test_an_old_ticket_cannot_touch_the_same_token_after_a_restart
    old = broker(@daemon.address).acquire("seat", 0, 250, 0)
    @daemon.stop
    keep(Programs::Daemon.new(BIND: @daemon.address))
    current = broker(@daemon.address).acquire("seat", PATIENCE, 250, 0)
    assert_equal old.token, current.token
    wait_until("loss") { old.lost? }
    assert_raises(Ticketing::Lost) { old.renew }
    assert_equal %i[not_held released], [old.release, current.release]
  end
end
