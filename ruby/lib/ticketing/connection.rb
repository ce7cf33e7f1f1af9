# frozen_string_literal: true

require_relative "response_reader"

module Ticketing
  # A kept HTTP/1.1 connection, for one caller at a time. It never repeats a request.
  class Connection # :nodoc:
    # An attempt has used up its time.
    class TimedOut < IOError; end

    def initialize(dialer)
      @dialer = dialer
      @buffer = "".b
    end

    # Connects within +seconds+, unless the connection is sound and has been idle for at most +max_idle+ seconds.
    def prepare(seconds, max_idle)
      return if open? && Clock.now - @used_at <= max_idle && quiet?

      close
      @socket = @dialer.dial(seconds, @session)
      @used_at = Clock.now
    rescue Errno::ETIMEDOUT => error
      raise TimedOut, error.message
    end

    # Sends the bytes of a request, and returns the whole Response. Raises TimedOut once it has waited for +seconds+ in all.
    def exchange(request, seconds)
      @patience = seconds
      write(request)
      await(:wait_readable) # spares a read that would find nothing
      reader = ResponseReader.new { receive }
      response = reader.read
      @used_at = Clock.now
      close unless reader.reusable? && response.keeps_connection?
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
      @socket.read_nonblock(1, @buffer, exception: false) == :wait_readable
    rescue *Channel::ERRORS
      false
    end

    def write(bytes)
      until (written = @socket.write_nonblock(bytes, exception: false)) == bytes.bytesize
        if written.is_a?(Symbol)
          await(written)
        else
          bytes = bytes.byteslice(written..)
        end
      end
    rescue Errno::EPIPE
      nil # a server may respond and close before it has read a large body
    end

    # Returns the next bytes, which the next call overwrites, or nil at the end of the stream.
    def receive
      while (bytes = @socket.read_nonblock(Channel::READ_BYTES, @buffer, exception: false)).is_a?(Symbol)
        await(bytes)
      end
      bytes
    end

    # The patience counts by the clock of the system's own waits, so that a suspend does not discard a response.
    def await(event)
      began = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      raise TimedOut, "no response in time" unless @socket.to_io.public_send(event, [@patience, 0.0].max)

      @patience -= Process.clock_gettime(Process::CLOCK_MONOTONIC) - began
    end
  end
end
