# frozen_string_literal: true

require_relative "support"
require_relative "certificates"

# Counts the TLS connections that the reservation client opens to the real server.
class ReservationConnectionsTest < Minitest::Test
  parallelize_me!

  WAITERS = 24

  def setup
    listener = own_listener
    certificates = keep(Certificates.new("IP:#{listener.local_address.ip_address}"))
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", **certificates.settings))
    @accepted = []
    address = relay(listener, daemon.listener("http"))
    @client = keep(Ticketing::ReservationClient.new(address, tls: certificates.authority, logger: Said.new))
    @client.create(keys: "taken", lease: 900)
  end

  def test_a_deadline_costs_only_its_own_connection
    assert_costs_one_connection do |waiter|
      poll = Ticketing::Call.new("POST", "/v1/reservations/#{waiter.id}/wait", wait: 30, deadline: Ticketing::Clock.now + 0.2)
      assert_raises(Ticketing::Indeterminate, Ticketing::NotConnected) { transport.request(poll) }
    end
  end

  def test_an_interrupt_costs_only_its_own_connection
    assert_costs_one_connection do |waiter|
      assert_raises(Timeout::Error) { Timeout.timeout(0.2) { waiter.poll(wait: 30) } }
    end
  end

  def test_sweeps_reuse_a_connection_after_their_pauses
    clock.stop
    @client.lookup("free") # the new clock may have aged the connection, and the cut must not hit its close
    @cut_next_request = true
    @client.hold(keys: "free", lease: 900) { nil }
    sweeps = @client.instance_variable_get(:@cleanup).instance_variable_get(:@jobs)
    refute_empty sweeps
    before = @accepted.size
    wait_until("end of the sweeps") do
      clock.advance(32) if pausing?(sweeps)
      sweeps.empty?
    end
    assert_equal before, @accepted.size
  end

  private

  def transport = @client.instance_variable_get(:@transport)

  def idle_connections = transport.instance_variable_get(:@endpoints).first.instance_variable_get(:@idle)

  # Counting reconnects instead would depend on time: a connection that has been idle for 2 s is reopened.
  def assert_costs_one_connection
    waiters = Array.new(WAITERS) { @client.create(keys: "taken", queue: true) }
    wait_until("several idle connections") do
      poll_together(waiters)
      idle_connections.size > 2
    end
    others = idle_connections[0...-1] # the next call takes the last
    yield waiters.first
    assert_equal others, idle_connections.first(others.size)
    assert others.all?(&:open?), "an idle connection was closed"
  end

  def poll_together(waiters) = waiters.map { |waiter| in_thread { waiter.poll(wait: 0.5) } }.each(&:join)

  # The clock also ages the connection, so it must not run ahead of the sweeps.
  def pausing?(sweeps) = sweeps.keys.any? { |job| job.due > Ticketing::Clock.now }

  # Returns the address of a relay to +target+. Its threads end with their connections, or with the test.
  def relay(listener, target)
    in_thread do
      loop do
        near = keep(listener.accept)
        @accepted << near
        far = keep(TCPSocket.new(*target.split(":")))
        in_thread { copy(near, far) { cut? } }
        in_thread { copy(far, near) { false } }
      end
    end
    listener.local_address.inspect_sockaddr
  end

  def cut?
    cut = @cut_next_request
    @cut_next_request = false
    cut
  end

  def copy(from, to)
    loop do
      data = from.readpartial(4096)
      break if yield

      to.write(data)
    end
  ensure
    to.close
  end
end
