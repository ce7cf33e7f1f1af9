# frozen_string_literal: true

require_relative "response"

module Ticketing
  # Reads one HTTP/1.1 response, as RFC 9112 frames it. Net::HTTP would cost more CPU time than everything else in a hold.
  class ResponseReader # :nodoc:
    # The peer does not speak HTTP. The message has its first bytes.
    class ForeignProtocol < Response::Malformed; end

    # The limit of a status line with its header, and of each line between chunks.
    MAX_HEAD_BYTES = 65_536
    # The limit of a whole response, with the interim ones before it.
    MAX_BYTES = 64 * 1024 * 1024
    # Enough to recognize a lock port.
    GREETING_BYTES = 7
    END_OF_HEAD = /\n\r?\n/n
    END_OF_LINE = /\n/n
    CHUNK_SIZE = /\A(\h+)[ \t]*(?:;.*|\r)?\n\z/n

    # The block returns the next bytes as a binary string, or nil at the end of the stream.
    def initialize(&source)
      @source = source
      @input = "".b
      @received = 0
      @ended = false
    end

    # Returns the final Response with its body. Raises EOFError if it is cut, and Response::Malformed if it is invalid.
    def read
      response = read_head
      response = read_head while response.interim?
      response.body = read_body(response)
      response
    end

    # Whether the stream is open, and has brought no bytes that would pass for the next response.
    def reusable? = !@ended && @input.empty?

    private

    def read_head
      fill while @input.bytesize < GREETING_BYTES
      # Another protocol may never send an empty line.
      raise ForeignProtocol, @input.byteslice(0, GREETING_BYTES) unless @input.start_with?("H", "h")

      Response.new(take_through(END_OF_HEAD))
    end

    def read_body(response)
      return "".b if response.bodiless?
      return read_chunks if response.chunked?

      length = response.content_length
      length ? take(length) : take_rest
    end

    def read_chunks
      body = "".b
      while (size = read_chunk_size).positive?
        body << take(size)
        raise Response::Malformed, "a chunk is longer than its size" unless take_line.empty?
      end
      skip_trailers
      body
    end

    def read_chunk_size
      digits = take_through(END_OF_LINE)[CHUNK_SIZE, 1]
      raise Response::Malformed, "wrong chunk size" unless digits

      digits.hex
    end

    def skip_trailers
      line = take_line
      line = take_line until line.empty?
    end

    def take_line = take_through(END_OF_LINE).chomp

    def take_through(ending)
      fill until (match = ending.match(@input)) || @input.bytesize > MAX_HEAD_BYTES
      raise Response::Malformed, "a header is longer than #{MAX_HEAD_BYTES} bytes" if match.nil? || match.end(0) > MAX_HEAD_BYTES

      take(match.end(0))
    end

    def take(size)
      fill while @input.bytesize < size
      @input.slice!(0, size)
    end

    def take_rest
      receive until @ended
      take(@input.bytesize)
    end

    def fill
      receive
      raise EOFError, "the connection ended before the response did" if @ended
    end

    def receive
      bytes = @source.call
      @ended = bytes.nil?
      return if @ended

      @received += bytes.bytesize
      raise Response::Malformed, "the response is longer than #{MAX_BYTES} bytes" if @received > MAX_BYTES

      @input << bytes
    end
  end
end
