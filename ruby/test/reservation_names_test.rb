# frozen_string_literal: true

require_relative "support"

# How the reservation client resolves a host name.
class ReservationNamesTest < Minitest::Test
  parallelize_me!

  def test_a_silent_resolver_does_not_outlast_the_wait
    assert_includes ruby(<<~RUBY), "the name was not resolved in time"
      Addrinfo.define_singleton_method(:getaddrinfo) { |*| sleep }
      begin
        Ticketing::ReservationClient.new("localhost:1", timeout: 0.1).hold(keys: "a", wait: 0.1) { nil }
      rescue Ticketing::NotConnected => error
        puts error.message
      end
    RUBY
  end

  def test_a_silent_resolver_does_not_outlast_a_brokers_attempt_to_connect
    assert_includes ruby(<<~RUBY), "the name was not resolved in time"
      Addrinfo.define_singleton_method(:getaddrinfo) { |*| sleep }
      begin
        Ticketing::Channel.new("localhost:1", Ticketing::Bell.new, Ticketing::Clock.now + 0.1) { true }.open(nil)
      rescue Errno::ETIMEDOUT => error
        puts error.message
      end
    RUBY
  end

  def test_an_unknown_name_fails_only_its_call
    assert_includes ruby(<<~RUBY), "no such name"
      Thread.abort_on_exception = true
      Addrinfo.define_singleton_method(:getaddrinfo) { |*| raise SocketError, "no such name" }
      begin
        Ticketing::Dialer.new(URI("http://localhost:1"), nil).dial(60, nil)
      rescue SocketError => error
        puts error.message
      end
    RUBY
  end

  def test_a_name_is_resolved_during_the_exit
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))
    assert_equal "free\n", ruby(<<~RUBY, daemon.listener("http").sub("127.0.0.1", "localhost"))
      client = Ticketing::ReservationClient.new(ARGV[0])
      worker = Thread.new do
        sleep
      ensure
        puts client.lookup("a").values
      end
      Thread.pass until worker.stop?
    RUBY
  end
end
