# frozen_string_literal: true

require_relative "support"

# A call's own +timeout+, and what an abandoned creation leaves behind.
class ReservationTimeoutsTest < Minitest::Test
  parallelize_me!

  # Without its own timeout, a call would outlast the test.
  CLIENT_SECONDS = 3600

  def daemon = @daemon ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))

  def client(address = daemon.listener("http"))
    @client ||= keep(Ticketing::ReservationClient.new(address, timeout: CLIENT_SECONDS, logger: Said.new))
  end

  def test_every_call_ends_at_its_timeout_and_no_creation_takes_effect_later
    cart, other = %w[a b].map { |key| client.create(id: "cart-#{key}", keys: key, lease: 900) }
    while_frozen do
      {
        create: -> { client.create(id: "late", keys: "c", lease: 900, timeout: 0.1) },
        random_create: -> { client.create(keys: "d", lease: 900, timeout: 0.1) },
        repeated_create: -> { client.create(id: "cart-a", keys: "a", lease: 900, timeout: 0.1) },
        find: -> { client.find("cart-a", timeout: 0.1) },
        lookup: -> { client.lookup("a", timeout: 0.1) },
        semaphore: -> { client.semaphore("door", timeout: 0.1) },
        poll: -> { cart.poll(timeout: 0.1) },
        renew: -> { cart.renew(timeout: 0.1) },
        change: -> { other.change(%w[b e], timeout: 0.1) },
        release: -> { other.release(timeout: 0.1) }
      }.each { |name, call| assert_raises(Ticketing::Indeterminate, Ticketing::NotConnected, name.to_s, &call) }
    end
    assert_equal cart.serial, client.find("cart-a").serial
    assert_predicate client.create(keys: %w[c d]), :held?
  end

  def test_an_invalid_timeout_changes_nothing
    cart = client.create(keys: "a", lease: 900)
    [0, -1, Float::NAN].each { |timeout| assert_raises(Ticketing::InvalidInput) { cart.release(timeout: timeout) } }
    assert_predicate cart, :held?
  end

  def test_a_trickling_response_does_not_outlast_the_timeout
    listener = own_listener
    in_thread do
      socket = keep(listener.accept)
      socket.write("HTTP/1.1 200 OK\r\n\r\n")
      sleep 0.02 while socket.write(" ")
    rescue SystemCallError
      nil # the client has left
    end
    assert_raises(Ticketing::Indeterminate) { client(listener.local_address.inspect_sockaddr).lookup("a", timeout: 0.5) }
  end

  private

  def while_frozen
    Process.kill(:STOP, daemon.pid)
    wait_until("stop") { `ps -o stat= -p #{daemon.pid}`.start_with?("T") }
    yield
  ensure
    Process.kill(:CONT, daemon.pid)
  end
end
