# frozen_string_literal: true

require "net/http"

module Ticketing
  # A kept HTTP/1.1 connection, for one caller at a time. It never repeats a request.
  #
  # Net::HTTP parses the responses. Its sessions and request objects are not used, because they double the CPU time of a request.
  class Connection # :nodoc:
    def initialize(dialer)
      @dialer = dialer
    end

    # Connects within +seconds+, unless the connection is sound and has been idle for at most +max_idle+ seconds.
    def prepare(seconds, max_idle)
      return if open? && Clock.now - @used_at <= max_idle && quiet?

      close
      @socket = @dialer.dial(seconds, @session)
      @used_at = Clock.now
    end

    # Sends the bytes of a request, and returns the whole response. No read or write waits for longer than +seconds+.
    def exchange(request, seconds)
      # A kept buffer could contain bytes beyond the last response, which would pass for this one.
      stream = Net::BufferedIO.new(@socket, read_timeout: seconds, write_timeout: seconds)
      write(stream, request)
      response = read(stream)
      @used_at = Clock.now
      close if response.http_version != "1.1" || response.connection_close?
      response
    end

    def open? = !@socket.nil? && !@socket.closed?

    def close
      return unless open?

      @session = @socket.session if @socket.is_a?(OpenSSL::SSL::SSLSocket)
      @socket.close
    end

    private

    # Whether the server has neither closed the connection, nor sent bytes that would pass for the next response.
    def quiet?
      @socket.read_nonblock(1, exception: false) == :wait_readable
    rescue *Channel::ERRORS
      false
    end

    def write(stream, request)
      stream.write(request)
    rescue Errno::EPIPE
      nil # a server may respond and close before it has read a large body
    end

    def read(stream)
      response = Net::HTTPResponse.read_new(stream)
      response = Net::HTTPResponse.read_new(stream) while response.is_a?(Net::HTTPInformation)
      body = response.reading_body(stream, true) { nil }
      raise EOFError, "truncated response" if body && body.bytesize < response.content_length.to_i

      response
    end
  end
end
