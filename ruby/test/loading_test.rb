# frozen_string_literal: true

require_relative "support"

# The gem loads all its files at once, because an interrupt during an autoload can crash Ruby 3.1.
class LoadingTest < Minitest::Test
  parallelize_me!

  ADMIN_TOKEN = "admin-token-of-the-tests"

  def test_no_file_is_loaded_after_the_gem
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", ADMIN_BIND: "127.0.0.1:0", ADMIN_TOKEN: ADMIN_TOKEN))
    assert_equal "[]\n", ruby(<<~RUBY, daemon.listener("http"), daemon.listener("admin"), ADMIN_TOKEN, daemon.address)
      loaded = $LOADED_FEATURES.dup
      client = Ticketing::ReservationClient.new(ARGV[0])
      admin = Ticketing::AdminClient.new(ARGV[1], token: ARGV[2])
      admin.set_semaphore("door", capacity: 1)
      client.hold(semaphore: "door") { |permit| admin.reservation(permit.id).created }
      client.semaphore("door")
      Ticketing::TicketBroker.new(ARGV[3]).acquire("a", PATIENCE, 60, 0) { Ticketing::Fence::Retryable }
      p $LOADED_FEATURES - loaded
    RUBY
  end

  def test_the_fence_alone_loads_the_gem_without_a_warning
    program = 'require "ticketing/fence"; p Ticketing::TicketBroker'
    output, = Open3.capture2e("ruby", "-W", "-I", "#{Programs::ROOT}/ruby/lib", "-e", program)
    assert_equal "Ticketing::TicketBroker\n", output
  end
end
