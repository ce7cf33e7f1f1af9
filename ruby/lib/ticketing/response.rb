# frozen_string_literal: true

module Ticketing
  # An HTTP response. A header field is looked up only when it is asked for.
  class Response # :nodoc:
    # The bytes are not a valid response.
    class Malformed < IOError; end

    STATUS_LINE = %r{\AHTTP/\d\.\d +[1-9]\d\d\s}in
    AFTER_VERSION = (8..)
    FOLD = /\r?\n[ \t]+/n
    LENGTH = /\A\d+\z/n
    LENGTH_NAME = "\ncontent-length"
    PLAIN_LENGTH = /\ncontent-length: (\d+)\r\n/n

    attr_reader :status
    attr_accessor :body

    # +head+ is the status line and the header, through the empty line.
    def initialize(head)
      raise Malformed, "wrong status line: #{head[/.{0,80}/n].dump}" unless STATUS_LINE.match?(head)

      @status = head.byteslice(AFTER_VERSION).to_i
      folded = head.include?("\n ") || head.include?("\n\t")
      @head = folded ? head.gsub(FOLD, " ") : head
      @lower = @head.downcase # a search for plain text in it is far cheaper than a pattern
    end

    def interim? = @status < 200

    def success? = @status >= 200 && @status < 300

    def bodiless? = @status == 204 || @status == 304

    def keeps_connection? = @head.start_with?("HTTP/1.1") && !closes?

    def chunked? = @lower.include?("chunked") && @lower.match?(/\ntransfer-encoding[ \t]*:.*\bchunked\b/n)

    # Returns nil without the field. Raises Malformed unless all its values are the same number.
    def content_length
      first = @lower.index(LENGTH_NAME)
      return unless first

      digits = @lower[PLAIN_LENGTH, 1] unless @lower.index(LENGTH_NAME, first + 1)
      digits ? digits.to_i : common_length
    end

    # The media type in lower case, or "".
    def content_type = @head[/\ncontent-type[ \t]*:[ \t]*([^;\s]*)/in, 1].to_s.downcase

    def retry_after = @head[/\nretry-after[ \t]*:(.*)/in, 1]&.to_i

    def ended = @head[/\nticketing-ended[ \t]*:[ \t]*(\S+)/in, 1]&.to_sym

    private

    def closes? = @lower.include?("close") && @lower.match?(/\nconnection[ \t]*:.*\bclose\b/n)

    def common_length
      fields = @lower.scan(/\ncontent-length[ \t]*:(.*)/n)
      return if fields.empty?

      values = fields.join(",").split(",", -1).each(&:strip!).uniq
      raise Malformed, "wrong Content-Length" unless values.size == 1 && LENGTH.match?(values.first)

      values.first.to_i
    end
  end
end
