# frozen_string_literal: true

require_relative "support"
require_relative "certificates"

# Addresses and options as people type them.
class OptionsTest < Minitest::Test
  parallelize_me!

  def config(addresses = "a", **options) = Ticketing::Config.new(addresses, logger: Said.new, **options)

  def test_lists_of_addresses
    ["a,b:1", " A , b:1, ", "a b:1", "a;b:1", '["a", "b:1"]', "[a, b:1]", "'a,b:1'", "tcp://a/,TCP://b:1", [:a, nil, "b:1", "a:5225"],
     "\uFEFF# production\r\na # first\r\n\r\nb:1\r\n", "\uFEFFa\rb:1".encode("UTF-16LE").b].each do |list|
      assert_equal %w[a:5225 b:1], config(list).addresses, list.inspect
    end
    {"::1" => "[::1]:5225", "[::1]" => "[::1]:5225", "[::1]:7" => "[::1]:7", ":7" => "127.0.0.1:7"}.each do |text, address|
      assert_equal [address], config(text).addresses
    end
  end

  def test_invalid_addresses_name_the_cause
    {"" => /no server/, "a:0" => /1..65535/, "5225" => /host:port/, "::1:5225" => /\[IPv6\]/, "http://a" => /ReservationClient/,
     "tls://a" => /set tls:/, "me:secret@a" => /\A(?!.*secret).*credentials/}.each do |text, cause|
      assert_match cause, assert_raises(Ticketing::InvalidInput) { config(text) }.message
    end
  end

  def test_random_addresses_are_rejected_or_parse_to_themselves
    random = Random.new(1)
    pieces = ["a", "1", ":", "::", "[", "]", ",", " ", "#", '"', "/", ".", "tcp://", "\xFF", "\xFE", "é", "\0", "\n"].map(&:b)
    3000.times do
      list = Ticketing::Address.list(Array.new(random.rand(8)) { pieces.sample(random: random) }.join)
      assert_equal(list, list.map { Ticketing::Address.parse(_1) })
    rescue Ticketing::InvalidInput
      next
    end
  end

  def test_switches_and_tokens
    [nil, false, "OFF", " 'off'\n"].each { assert_nil config(tls: _1).tls }
    [true, :system_roots].each { assert_equal OpenSSL::SSL::VERIFY_PEER, config(tls: _1).tls.verify_mode }
    assert_match(/did you mean "system-roots"/, assert_raises(Ticketing::InvalidInput) { config(tls: "system-root") }.message)
    assert_equal [false, true], %w[False ON].map { config(strict: _1).strict }
    assert_raises(Ticketing::InvalidInput) { config(follow_leader: "maybe") }
    assert_equal config(token: "secret").digest("n"), config(token: "\uFEFFsecret\r\n").digest("n")
    refute_equal config(token: "secret").digest("n"), config(token: '"secret"').digest("n")
  end

  def test_a_ca_file_with_only_the_intermediate
    certificates = keep(Certificates.new)
    address = keep(Programs::Daemon.new(**certificates.settings)).address
    File.binwrite(certificates.path("utf16.pem"), File.read(certificates.authority).gsub("\n", "\r\n").encode("UTF-16"))
    [certificates.authority, certificates.path("utf16.pem")].each do |file|
      assert_equal :released, broker(address, tls: file).acquire("key", 0, 250, 0).release
    end
  end

  def test_a_private_ca_is_trusted_and_another_is_not
    right, wrong = Array.new(2) { keep(Certificates.new(issuer: "root")) }
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", **right.settings))
    assert_equal :released, broker(daemon.address, tls: right.authority).acquire("key", 0, 250, 0).release
    refused = broker(daemon.address, tls: wrong.authority, ready: false)
    wait_until("refusal") { assert_raises(Ticketing::NotConnected) { refused.wait_ready(0.1) }.message.include?("verify failed") }

    trusting = Ticketing::ReservationClient.new(daemon.listener("http"), tls: right.authority, timeout: PATIENCE)
    doubting = Ticketing::ReservationClient.new(daemon.listener("http"), tls: wrong.authority, timeout: 1)
    assert_equal "key", trusting.hold(keys: "key", &:key)
    wait_until("refusal") { assert_raises(Ticketing::NotConnected) { doubting.lookup("key") }.message.include?("verify failed") }
  end

  # Returns the address of a TLS server that only names the leader.
  def tls_follower(certificates, leader)
    context = OpenSSL::SSL::SSLContext.new
    certificate, key = certificates.settings.values.map { File.read(_1) }
    context.add_certificate(OpenSSL::X509::Certificate.new(certificate), OpenSSL::PKey.read(key))
    listener = OpenSSL::SSL::SSLServer.new(keep(TCPServer.new("127.0.0.1", 0)), context)
    in_thread do
      socket = keep(listener.accept)
      socket.syswrite("sha256 nonce\n")
      2.times { socket.gets }
      socket.syswrite("L#{leader}\n#{["H", Ticketing::Hello::EXTENSIONS, 0, 0, 0].pack("aL>CQ>L>")}\n")
    end
    "localhost:#{listener.to_io.addr[1]}"
  end

  def test_the_certificate_of_an_advertised_leader_is_verified
    listed, other = %w[localhost other.test].map { keep(Certificates.new("DNS:#{_1}")) }
    File.write(both = listed.path("both.pem"), File.read(listed.authority) + File.read(other.authority))
    trusted, untrusted = [listed, other].map do |certificates|
      broker(tls_follower(listed, keep(Programs::Daemon.new(EXTENSIONS: "off", **certificates.settings)).address), tls: both)
    end
    assert_equal 1, trusted.acquire("key", PATIENCE, 250, 0).token
    wait_until("rejection") { exchange_of(untrusted).members.leader_trouble.include?("does not match") }
  end

  def test_the_ports_of_other_protocols_get_no_acquire
    daemon = keep(Programs::Daemon.new(**%w[LISTEN_0_1 LISTEN_0_3 LISTEN_V3].to_h { [_1, "127.0.0.1:0"] }))
    %w[wire_0.1 wire_0.3 wire_3].product([false, true]) do |name, strict|
      made = broker(daemon.listener(name), ready: false, strict: strict)
      assert_match(/BIND port/, assert_raises(Ticketing::WrongProtocol) { made.acquire("seat-12", PATIENCE, 250, 0) }.message)
    end
    assert_equal 1, broker(daemon.address).acquire("key", 0, 250, 0).token, "the first grant"
  end
end
