# frozen_string_literal: true

require_relative "scripted"

# What tests/clientsuite leaves out, with scripted HTTP responses on virtual time.
class ReservationRetriesTest < Minitest::Test
  include Scripted
  parallelize_me!

  WAITING = [202, {id: "a", serial: "7", state: "waiting", poll_after_seconds: 45}].freeze
  HELD = [200, {id: "a", serial: "7", state: "held", keys: ["k"], token: (2**62 + 1).to_s, expires_in_seconds: 30}].freeze

  def setup
    clock.stop
    @requests = Queue.new
  end

  # Serves one response per connection, and returns the address. :drop closes the connection, and :hang keeps it open.
  # :success is the success that fits the request, for calls whose real timeout is short enough to add attempts under load.
  def serve(*responses)
    listener = own_listener
    in_thread { responses.each { |response| respond(keep(listener.accept), *response) } }
    listener.local_address.inspect_sockaddr
  end

  def respond(socket, status, body = nil, gate = nil)
    head = socket.gets("\r\n\r\n")
    return unless head

    status, body = head.start_with?("DELETE") ? 204 : HELD if status == :success
    socket.read(head[/content-length: (\d+)/i, 1].to_i)
    @requests << head[/\A\S+ \S+/].sub("/v1/reservations", "")
    gate&.pop
    socket.write("HTTP/1.1 #{status} -\r\nConnection: close\r\nRetry-After: 3\r\n\r\n#{body&.to_json}") if status.is_a?(Integer)
    socket.close unless status == :hang
  end

  def client(*addresses) = Ticketing::ReservationClient.new(addresses, logger: Said.new)

  def test_fails_over_with_the_same_id_and_stays_there
    cart = client(serve(:drop), serve([503, {code: "no_leader"}]), serve(HELD, 204)).create(keys: "k")
    assert_equal [2**62 + 1, 1], [cart.token, Array.new(3) { @requests.pop }.uniq.size]
    cart.release
    assert_match(%r{\ADELETE /[\w-]+\?serial=7\z}, @requests.pop)
  end

  def test_waits_out_the_hint_after_an_early_response_and_retry_after
    {WAITING => 30, [429, {code: "busy"}] => 3}.each do |response, seconds|
      waiter = client(serve(WAITING, response, HELD)).create(id: "a", keys: "k")
      call = in_thread { waiter.wait(600) }
      assert_equal ["PUT /a", "POST /a/wait?serial=7&wait=30"], [@requests.pop, @requests.pop.delete_suffix(".0")]
      wait_until("pause") { call.backtrace_locations.first.base_label == "sleep" }
      assert_predicate ends_after(seconds, call, slack: 0.2), :held?
      @requests.clear
    end
  end

  def test_the_server_ends_a_wait_under_a_chosen_id
    gate = Queue.new
    made = client(serve(WAITING, [404, {code: "not_found", ended: "released"}, gate], :success))
    call = in_thread { assert_raises(Ticketing::Timeout) { made.hold(id: "a", keys: "k", queue: true, wait: 20) { flunk } } }
    assert_equal ["PUT /a", "POST /a/wait?serial=7&wait=20.0"], Array.new(2) { @requests.pop }
    clock.advance(19.95)
    gate.close
    wait_until("pause") { call.backtrace_locations.first.base_label == "sleep" }
    clock.advance(0.05)
    assert_instance_of Ticketing::Timeout, call.value
    made.close
    assert_empty @requests
  end

  def test_a_renewal_leaves_a_silent_server_before_the_lease_ends
    cart = client(serve(HELD, :hang), serve(*[:success] * 20)).create(id: "a", keys: "k")
    clock.advance(29)
    assert in_thread { cart.renew }.join(Ticketing::Call::RESPONSE_SECONDS - 1), "still waiting for the silent server"
    assert_in_delta 30, cart.remaining
  end

  def test_an_interrupted_creation_is_released
    call = in_thread { client(serve(:hang, *[:success] * 20)).hold(id: "a", keys: "k") { flunk } }
    @requests.pop
    call.kill.join
    assert_equal ["PUT /a", "DELETE /a?serial=7"], Array.new(@requests.size) { @requests.pop }.uniq
  end

  def test_an_interrupted_cart_is_released_only_if_nobody_knows_its_id
    {nil => %w[PUT DELETE], "a" => %w[PUT]}.each do |id, verbs|
      call = in_thread { client(serve(:hang, *[:success] * 20)).create(id: id, keys: "k", lease: 900) }
      creation = @requests.pop
      call.kill.join
      requests = [creation] + Array.new(@requests.size) { @requests.pop }
      assert_equal verbs.map { "#{_1} #{creation.split.last}" }, requests.uniq
    end
  end

  def test_a_response_that_is_cut_in_its_header_is_retried
    listener = own_listener
    in_thread do
      ["HTTP/1.", "HTTP/1.1 200 OK\r\nDate: Mon"].each do |fragment|
        socket = keep(listener.accept)
        socket.gets("\r\n\r\n")
        socket.write(fragment)
        socket.close
      end
      respond(keep(listener.accept), *HELD)
    end
    assert_predicate client(listener.local_address.inspect_sockaddr).find("a"), :held?
  end

  def test_a_creation_waits_for_a_release_in_flight_with_its_id
    gate = Queue.new
    foreign_page = [404, {}]
    made = client(serve(HELD, foreign_page, [204, nil, gate], HELD))
    made.hold(id: "a", keys: "k") { nil }
    assert_equal ["PUT /a", "DELETE /a?serial=7", "DELETE /a?serial=7"], Array.new(3) { @requests.pop }
    creation = in_thread { made.create(id: "a", keys: "k") }
    wait_until("pause") { creation.backtrace_locations.first&.base_label == "sleep" }
    gate.close
    assert_predicate creation.value, :held?
  end
end
