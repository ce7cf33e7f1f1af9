# frozen_string_literal: true

require_relative "certificates"
require_relative "scripted_http"

# The connections that a program makes while it exits have every guard of its earlier ones.
class LastPathTest < Minitest::Test
  parallelize_me!

  LIBRARY = File.expand_path("../lib", __dir__)
  # The exit kills the holder's thread. Its release then builds a connection of its own, because no thread can start.
  HOLDER = <<~RUBY
    client = Ticketing::ReservationClient.new(ARGV[0], token: "secret", tls: ARGV[1])
    held = Queue.new
    Thread.new { client.hold(keys: "k") { held.close && sleep } }
    held.pop
    $stdout.syswrite("held\\n")
    $stdin.read
  RUBY

  def setup
    @certificates = keep(Certificates.new("DNS:localhost", issuer: "root"))
    @refusals = []
    @server = keep(ScriptedHttp.new("127.0.0.1") { |request| request.verb == "DELETE" ? @refusals.shift || 204 : ScriptedHttp.held(900) })
    @server.present(@certificates)
    @url = "https://localhost:#{@server.port}/shop"
  end

  def releases = @server.requests.select { |request| request.verb == "DELETE" }

  # Yields while a program holds its key, and lets it exit. It is ended early after so many connections of its exit.
  def exit_after(authority, as_system_root:, connections: Float::INFINITY)
    environment = as_system_root ? {"SSL_CERT_FILE" => authority} : {}
    arguments = as_system_root ? [@url] : [@url, authority]
    Open3.popen2e(environment, "ruby", "-I", LIBRARY, "-r", "ticketing", "-e", HOLDER, *arguments) do |input, output, process|
      assert_equal "held\n", output.gets
      yield if block_given?
      before = @server.connections.size
      input.close
      wait_until("exit") { !process.alive? || @server.connections.size - before >= connections }
      assert_operator @server.connections.size, :>, before, "the exit made no connection"
    ensure
      stop(process)
    end
  end

  def stop(process)
    Process.kill(:KILL, process.pid) if process.alive?
  rescue Errno::ESRCH
    nil # it has just ended
  end

  # A certificate for another name from the same CA would need that CA's key, so the program trusts both CAs.
  def trusting(other)
    other.path("both.pem").tap { |both| File.write(both, File.read(@certificates.authority) + File.read(other.authority)) }
  end

  {"a_ca_file" => false, "the_system_roots" => true}.each do |trust, as_system_root|
    # The first release fails, so the second comes from the cleanup.
    define_method(:"test_the_exit_releases_with_the_token_the_prefix_and_the_serial_under_#{trust}") do
      @refusals << 403
      exit_after(@certificates.authority, as_system_root: as_system_root)
      created = @server.requests.first.target[%r{\A/shop/v1/reservations/[\w-]+}]
      assert_equal [["DELETE", "#{created}?serial=7", "Bearer secret"]], releases.map(&:to_a).uniq
      assert_operator releases.size, :>=, 2
    end

    define_method(:"test_the_exit_rejects_another_ca_under_#{trust}") do
      other = keep(Certificates.new("DNS:localhost", issuer: "root"))
      exit_after(@certificates.authority, as_system_root: as_system_root, connections: 2) { @server.present(other) }
      assert_empty releases
    end

    define_method(:"test_the_exit_rejects_a_similar_host_under_#{trust}") do
      other = keep(Certificates.new("DNS:xlocalhost,DNS:localhost.test,DNS:a.localhost,DNS:localhos,IP:127.0.0.1"))
      exit_after(trusting(other), as_system_root: as_system_root, connections: 2) { @server.present(other) }
      assert_empty releases
    end
  end

  def test_a_running_program_rejects_a_similar_host
    other = keep(Certificates.new("DNS:xlocalhost,DNS:localhost.test,DNS:a.localhost,DNS:localhos,IP:127.0.0.10"))
    @server.present(other)
    %w[localhost 127.0.0.1].each do |host|
      address = "#{host}:#{@server.port}"
      links = exchange_of(broker(address, ready: false, tls: other.authority)).members.links
      wait_until("rejection by the broker") { links.any? { |link| link.trouble.include?("does not match") } }
      client = Ticketing::ReservationClient.new(address, token: "secret", tls: other.authority, timeout: 0.2)
      wait_until("rejection by the client") do
        assert_raises(Ticketing::NotConnected) { client.find("a") }.message.match?(/does not match|hostname mismatch/)
      end
    end
    assert_empty @server.requests
  end

  # Only a server that is not listed may show the certificate of the first listed host.
  def test_a_listed_server_needs_a_certificate_of_its_own
    made = broker(["localhost:#{@server.port}", @server.address], ready: false, tls: @certificates.authority)
    wait_until("rejection") { exchange_of(made).members.links.last.trouble.include?("does not match") }
  end

  def test_the_exit_of_a_broker_logs_in_and_releases_each_grant_by_its_own_token
    server = keep(Programs::Faulty.new(places: true, token: "secret")).say("on release x2: cut")
    ruby(<<~RUBY, server.address)
      broker = Ticketing::TicketBroker.new(ARGV[0], token: "secret")
      %w[seat-1 seat-12 seat-1].each { |key| broker.acquire(key, PATIENCE, 250, 0) }
    RUBY
    released = server.events("release").map { _1.values_at("token", "key") }
    assert_equal [[1, "seat-1"], [2, "seat-12"], [3, "seat-1"]], released.uniq.sort
    assert_equal ["right"], server.events("login").map { _1["text"] }.uniq
  end

  # The server restarts without its state at the first release, so the token may now be another holder's.
  def test_the_exit_of_a_broker_sends_no_token_to_another_sequence
    server = keep(Programs::Faulty.new).say("hello sequence=1 flags=3\non release: hold")
    program = in_thread { ruby('Ticketing::TicketBroker.new(ARGV[0]).acquire("key", PATIENCE, 250, 0)', server.address) }
    server.event("release")
    server.say("on release always: hold\nhello sequence=2 flags=3")
    old = server.events("connect").map { _1["conn"] }
    server.say("now cut")
    program.value
    assert_empty server.events("release").map { _1["conn"] } - old
  end
end
