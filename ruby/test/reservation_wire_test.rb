# frozen_string_literal: true

require_relative "support"
require_relative "certificates"

# The bytes that the reservation client sends, the forms of response that it reads, and when it reuses a connection.
class ReservationWireTest < Minitest::Test
  parallelize_me!

  BODY = '{"keys":{"a":"free"}}'
  LENGTH = "Content-Length: #{BODY.bytesize}\r\n".freeze
  PLAIN = "HTTP/1.1 200 OK\r\n#{LENGTH}\r\n#{BODY}".freeze
  CHUNKS = BODY.chars.map { |char| "1\r\n#{char}\r\n" }.join.freeze

  def setup
    clock.stop
    @listener = own_listener
    @streams = []
    @requests = []
  end

  def test_a_request_has_its_prefix_host_token_and_length_in_bytes
    serve(PLAIN)
    client("http://#{address}/locks/", token: "geheim-ä").lookup("größe")
    lines = ["POST /locks/v1/keys/lookup HTTP/1.1", "Host: #{address}", "Content-Type: application/json", "Accept: */*",
             "Accept-Encoding: identity", "User-Agent: ticketing-ruby/#{Ticketing::VERSION}", "Authorization: Bearer geheim-ä",
             "Content-Length: 20", "", '{"keys":["größe"]}']
    assert_equal [lines.join("\r\n").b], @requests
  end

  {
    length: [PLAIN, 1],
    chunks: ["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n#{CHUNKS}0\r\nTrailer: x\r\n\r\n", 1],
    interim_responses: ["HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n#{PLAIN}", 1],
    connection_close: ["HTTP/1.1 200 OK\r\nConnection: close\r\n#{LENGTH}\r\n#{BODY}", 2],
    old_version: [PLAIN.sub("1.1", "1.0"), 2]
  }.each do |name, (response, connections)|
    define_method("test_two_responses_with_#{name}_take_#{connections}_connections") do
      serve(response)
      assert_equal [{"a" => :free}] * 2, Array.new(2) { client.lookup("a") }
      assert_equal [2, connections], [@requests.size, @streams.size]
    end
  end

  def test_a_connection_that_the_server_has_closed_gets_no_request
    assert_replaced_after(&:close)
  end

  def test_a_response_without_a_request_answers_no_later_one
    assert_replaced_after { |stream| stream.write(PLAIN.sub("free", "held")) }
  end

  def test_bytes_beyond_a_response_answer_no_later_request
    serve(PLAIN + PLAIN.sub("free", "held"))
    assert_equal [{"a" => :free}] * 2, Array.new(2) { client.lookup("a") }
  end

  def test_a_request_is_not_repeated_behind_the_transports_back
    serve(PLAIN)
    client.lookup("a")
    @cut = true
    call = Ticketing::Call.new("PUT", "/v1/reservations/a", body: {keys: ["a"]}, retries: :none)
    assert_raises(Ticketing::Indeterminate) { transport.request(call) }
    assert_predicate call, :in_doubt?
    assert_equal [2, 1], [@requests.size, @streams.size]
  end

  def test_a_failure_to_reopen_a_connection_leaves_no_doubt
    acceptor = serve(PLAIN)
    client.lookup("a")
    acceptor.kill.join
    close_listener
    clock.advance(Ticketing::Call::IDLE_SECONDS)
    call = Ticketing::Call.new("PUT", "/v1/reservations/a", body: {keys: ["a"]}, retries: :none)
    assert_raises(Ticketing::NotConnected) { transport.request(call) }
    refute_predicate call, :in_doubt?
  end

  def test_a_reopened_connection_resumes_its_tls_session
    certificates = keep(Certificates.new("IP:#{@listener.local_address.ip_address}"))
    serve(PLAIN, certificates.context)
    2.times { client(address, tls: certificates.authority).lookup("a") }
    clock.advance(Ticketing::Call::IDLE_SECONDS)
    client.lookup("a")
    assert_equal [false, true], @streams.map(&:session_reused?)
  end

  def test_an_https_address_alone_checks_the_default_roots_and_the_host
    certificates = keep(Certificates.new("IP:127.0.0.1", issuer: "root"))
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", **certificates.settings))
    program = <<~RUBY
      quiet = Class.new { def warn(_) = nil }.new
      ARGV.each do |address|
        puts Ticketing::ReservationClient.new("https://" + address, logger: quiet).lookup("a").values
      rescue Ticketing::UntrustedServer
        puts "untrusted"
      end
    RUBY
    addresses = [daemon.listener("http"), daemon.listener("http").sub("127.0.0.1", "localhost")]
    assert_equal "free\nuntrusted\n", ruby(program, *addresses, env: {"SSL_CERT_FILE" => certificates.authority})
    assert_equal "untrusted\nuntrusted\n", ruby(program, *addresses)
  end

  def test_a_silent_tls_handshake_times_out
    client("https://#{address}", timeout: 0.1)
    error = assert_raises(Ticketing::NotConnected) { transport.request(Ticketing::Call.new("GET", "/", retries: :none)) }
    assert_includes error.message, "not established in time"
  end

  def test_an_untrusted_certificate_is_reported_after_a_stalled_handshake
    context = keep(Certificates.new("IP:#{@listener.local_address.ip_address}")).context
    in_thread do
      keep(@listener.accept)
      loop do
        OpenSSL::SSL::SSLSocket.new(keep(@listener.accept), context).accept
      rescue OpenSSL::SSL::SSLError, SystemCallError
        next
      end
    end
    call = Ticketing::Call.new("GET", "/", slack: ->(timeouts) { 0.1 if timeouts.zero? })
    client("https://#{address}")
    assert_raises(Ticketing::UntrustedServer) { transport.request(call) }
  end

  private

  def address = @listener.local_address.inspect_sockaddr

  def client(url = nil, **options) = @client ||= keep(Ticketing::ReservationClient.new(url || address, **options))

  def transport = client.instance_variable_get(:@transport)

  # A child that a parallel test has forked keeps its copy of the listener open for a while.
  def close_listener
    local = @listener.local_address
    @listener.close
    wait_until("refusal") { refuses?(local) }
  end

  def refuses?(local)
    local.connect(timeout: PATIENCE).close
    false
  rescue Errno::ECONNRESET
    false
  rescue Errno::ECONNREFUSED
    true
  end

  def assert_replaced_after
    serve(PLAIN)
    client.lookup("a")
    yield @streams.first
    connection = transport.instance_variable_get(:@endpoints).first.instance_variable_get(:@idle).first
    assert connection.instance_variable_get(:@socket).wait_readable(PATIENCE)
    call = Ticketing::Call.new("GET", "/", expects: ["keys"], retries: :none)
    assert_equal JSON.parse(BODY), transport.request(call)
    assert_equal [2, 2], [@requests.size, @streams.size]
  end

  # Its threads end with their connections, or with the test.
  def serve(response, tls = nil)
    in_thread do
      loop do
        socket = keep(@listener.accept)
        stream = tls ? OpenSSL::SSL::SSLSocket.new(socket, tls).accept : socket
        @streams << stream
        in_thread { answer(stream, response) }
      end
    end
  end

  def answer(stream, response)
    while (head = stream.gets("\r\n\r\n")&.b)
      @requests << (head + stream.read(head[/^Content-Length: (\d+)/, 1].to_i))
      return stream.close if @cut

      stream.write(response)
    end
  end
end
