# frozen_string_literal: true

require_relative "support"

# An HTTP server that answers one request on each connection with the result of a block: a status, and the fields of a body.
class ScriptedHttp
  Request = Struct.new(:verb, :target, :authorization)

  attr_reader :requests, :connections

  def self.held(seconds) = [200, {id: "a", serial: "7", state: "held", keys: ["k"], token: "3", expires_in_seconds: seconds}]

  # @rbs (?String) { (Request) -> Array[untyped] } -> void
  def initialize(host = Programs.own_host, &respond)
    @listener = TCPServer.new(host, 0)
    @respond = respond
    @requests = []
    @connections = []
    @threads = []
    @acceptor = Thread.new { loop { accept } } # until #close
  end

  # @rbs () -> String
  def address = @listener.local_address.inspect_sockaddr

  # @rbs () -> Integer
  def port = @listener.local_address.ip_port

  # Serves new connections over TLS.
  # @rbs (Certificates) -> void
  def present(certificates)
    @tls = certificates.context
  end

  # @rbs () -> void
  def close
    @acceptor.kill.join
    @threads.each { |thread| thread.kill.join }
    [@listener, *@connections].each(&:close)
  end

  private

  def accept
    socket = @listener.accept
    @connections << socket
    @threads << Thread.new { serve(socket) } # until the response, or #close
  end

  def serve(socket)
    stream = @tls ? OpenSSL::SSL::SSLSocket.new(socket, @tls).accept : socket
    head = stream.gets("\r\n\r\n") or return
    stream.read(head[/^content-length: (\d+)/i, 1].to_i)
    request = Request.new(*head.split.first(2), head[/^authorization: ([^\r]*)/i, 1])
    @requests << request
    status, fields = @respond.call(request)
    body = fields&.to_json.to_s
    stream.write("HTTP/1.1 #{status} -\r\nConnection: close\r\nContent-Length: #{body.bytesize}\r\n\r\n#{body}")
  rescue OpenSSL::SSL::SSLError, SystemCallError
    nil # the client has rejected the certificate, or has left
  ensure
    socket.close
  end
end
