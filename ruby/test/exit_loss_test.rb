# frozen_string_literal: true

require_relative "support"

# The exit ends the renewals, but a holder that it has killed may go on in an ensure.
class ExitLossTest < Minitest::Test
  parallelize_me!

  LATE_CALLBACKS = <<~RUBY
    client = Ticketing::ReservationClient.new(ARGV[0])
    Ticketing::WatchStarter.send(:remove_const, :PERIOD_SECONDS)
    Ticketing::WatchStarter::PERIOD_SECONDS = PATIENCE
    skipped = 0
    Ticketing::Clock.singleton_class.prepend(Module.new { define_method(:now) { super() + skipped } })
    started = Queue.new
    %w[a b].each do |key|
      Thread.new do
        client.hold(keys: key, lease: 250) do |holder|
          started.push(true) && sleep
        ensure
          loss = nil
          holder.on_lost { |lost| loss = lost }
          skipped += 125
          (100 * PATIENCE).times { sleep 0.01 unless loss }
          p loss.class
        end
      end
      started.pop
    end
  RUBY

  def setup
    @daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))
  end

  def test_a_killed_thread_hears_that_its_ticket_is_lost
    assert_loss_is_reported('Ticketing::TicketBroker.new(ARGV[0]).acquire("key", PATIENCE, 250, 0, keep_alive: true)', @daemon.address)
  end

  def test_a_killed_thread_hears_that_its_hold_is_lost
    assert_loss_is_reported('Ticketing::ReservationClient.new(ARGV[0]).hold(keys: "key", lease: 250)', @daemon.listener("http"))
  end

  def test_holds_that_have_no_thread_yet_can_ask_for_their_loss_during_the_exit
    output = ruby(LATE_CALLBACKS, @daemon.listener("http"))
    assert_equal 2, output.scan("Ticketing::Lost").size, output
  end

  def test_a_watched_ticket_whose_code_has_ended_is_released_and_not_lost
    assert_empty ruby(<<~RUBY, @daemon.address)
      Ticketing::TicketBroker.new(ARGV[0]).acquire("key", PATIENCE, 250, 0).keep_alive.on_lost { puts "lost" }
    RUBY
    assert_equal "key", broker(@daemon.address).acquire("key", 0, 250, 0).key
  end

  private

  def assert_loss_is_reported(hold, address)
    output = ruby(<<~RUBY, address)
      skipped = 0
      Ticketing::Clock.singleton_class.prepend(Module.new { define_method(:now) { super() + skipped } })
      started = Queue.new
      Thread.new do
        #{hold} do |holder|
          loss = nil
          holder.on_lost { |lost| loss = lost }
          started.push(true) && sleep
        ensure
          skipped = 250
          (100 * PATIENCE).times { sleep 0.01 unless loss }
          p loss.class
        end
      end
      started.pop
    RUBY
    assert_includes output, "Ticketing::Lost"
    assert_includes output, "was lost during the exit"
  end
end
