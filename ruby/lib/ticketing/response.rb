# frozen_string_literal: true

module Ticketing
  # An HTTP response. A header field is looked up only when it is asked for.
  class Response # :nodoc:
    # The bytes are not a valid response.
    class Malformed < IOError; end

    STATUS_LINE = %r{\AHTTP/\d\.\d +([1-9]\d\d)\s}in
    FOLD = /\r?\n[ \t]+/n
    LENGTH = /\A\d+\z/n

    attr_reader :status
    attr_accessor :body

    # +head+ is the status line and the header, through the empty line.
    def initialize(head)
      @status = head[STATUS_LINE, 1]&.to_i
      raise Malformed, "wrong status line: #{head[/.{0,80}/n].dump}" unless @status

      @head = FOLD.match?(head) ? head.gsub(FOLD, " ") : head
    end

    def interim? = @status < 200

    def success? = @status >= 200 && @status < 300

    def bodiless? = @status == 204 || @status == 304

    def keeps_connection? = @head.start_with?("HTTP/1.1") && !@head.match?(/\nconnection[ \t]*:.*\bclose\b/in)

    def chunked? = @head.match?(/\ntransfer-encoding[ \t]*:.*\bchunked\b/in)

    # Returns nil without the field. Raises Malformed unless all its values are the same number.
    def content_length
      fields = @head.scan(/\ncontent-length[ \t]*:(.*)/in)
      return if fields.empty?

      values = fields.join(",").split(",", -1).each(&:strip!).uniq
      raise Malformed, "wrong Content-Length" unless values.size == 1 && LENGTH.match?(values.first)

      values.first.to_i
    end

    # The media type in lower case, or "".
    def content_type = @head[/\ncontent-type[ \t]*:[ \t]*([^;\s]*)/in, 1].to_s.downcase

    def retry_after = @head[/\nretry-after[ \t]*:(.*)/in, 1]&.to_i

    def ended = @head[/\nticketing-ended[ \t]*:[ \t]*(\S+)/in, 1]&.to_sym
  end
end
