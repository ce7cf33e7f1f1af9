# frozen_string_literal: true

require_relative "support"

# How the reservation client frames responses, whatever pieces they arrive in. FUZZ_SEED and FUZZ_ROUNDS vary the random tests.
class ResponseReaderTest < Minitest::Test
  parallelize_me!

  Reader = Ticketing::ResponseReader
  Malformed = Ticketing::Response::Malformed

  OK = "HTTP/1.1 200 OK\r\n"
  CHUNKED = "#{OK}Transfer-Encoding: chunked\r\n\r\n".freeze
  SEED = Integer(ENV.fetch("FUZZ_SEED", 1))
  ROUNDS = Integer(ENV.fetch("FUZZ_ROUNDS", 1000))
  NOISE = ["\r", "\n", "\r\n", " ", "\t", ":", ";", ",", "0", "f" * 20, "-1", "\0", "\xFF", "Content-Length: 3\r\n", OK].map(&:b).freeze

  {
    a_folded_length: "#{OK}Content-Length:\r\n 2\r\n\r\nab",
    a_folded_coding: "#{OK}Transfer-Encoding:\r\n\tchunked\r\n\r\n2\r\nab\r\n0\r\n\r\n",
    a_repeated_length: "#{OK}Content-Length: 2, 2\r\ncontent-length: 2\r\n\r\nab",
    a_padded_chunk_size: "#{CHUNKED}0000000000000000002\r\nab\r\n000000000\r\n\r\n",
    chunks_and_a_length: "#{OK}Content-Length: 9\r\nTransfer-Encoding: Chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n",
    a_bare_carriage_return: "#{OK}X: a\rContent-Length: 1\r\nContent-Length: 2\r\n\r\nab",
    a_loose_status_line: "http/1.1  200\r\nContent-Length: 2\r\n\r\nab"
  }.each do |name, bytes|
    define_method("test_a_response_with_#{name}_is_read_without_a_close") do
      assert_equal "ab", reader_of([bytes]) { flunk "the reader waits for more" }.read.body
    end
  end

  {
    a_chunk_beyond_its_size: "#{CHUNKED}1\r\nab\r\n0\r\n\r\n",
    a_chunk_size_that_is_no_number: "#{CHUNKED}2x\r\nab\r\n0\r\n\r\n",
    a_length_that_is_no_number: "#{OK}Content-Length: abc\r\n\r\nab",
    a_length_with_a_suffix: "#{OK}Content-Length: 2x\r\n\r\nab",
    an_empty_length: "#{OK}Content-Length:\r\n\r\nab",
    two_lengths: "#{OK}Content-Length: 2\r\nContent-Length: 1\r\n\r\nab",
    a_status_of_four_digits: "HTTP/1.1 2000 OK\r\nContent-Length: 2\r\n\r\nab"
  }.each do |name, bytes|
    define_method("test_a_response_with_#{name}_is_rejected_at_once") do
      assert_raises(Malformed) { reader_of([bytes]) { flunk "the reader waits for more" }.read }
    end
  end

  def test_a_header_may_fill_its_limit_and_no_more
    head = ->(size) { "#{"HTTP/1.1 204 -\r\nX: ".ljust(size - 4, "x")}\r\n\r\n" }
    assert_equal 204, reader_of([head.call(Reader::MAX_HEAD_BYTES)]).read.status
    assert_raises(Malformed) { reader_of([head.call(Reader::MAX_HEAD_BYTES + 1)]).read }
  end

  def test_no_part_of_a_response_is_endless
    filler = "x" * 60_000
    [[OK, filler], [CHUNKED, "0" * 1000], ["#{CHUNKED}0\r\n", filler], ["#{OK}\r\n", filler],
     ["", "HTTP/1.1 103 #{filler}\r\n\r\n"]].each do |start, repeated|
      assert_match(/is longer than/, assert_raises(Malformed) { reader_of([start]) { repeated.b }.read }.message)
    end
  end

  def test_another_protocol_is_recognized_without_a_line_break
    assert_equal "TCKCLI3", assert_raises(Reader::ForeignProtocol) { reader_of(%w[TCK CLI3]) { flunk }.read }.message
  end

  def test_random_responses_are_read_whole_and_never_when_cut
    each_random_response do |random, bytes, status, body|
      surplus = ["", OK].sample(random: random)
      reader = reader_of(split(bytes.chop, random) << (bytes[-1] + surplus)) { flunk bytes.dump }
      response = reader.read
      assert_equal [status, body, :released, surplus.empty?], [response.status, response.body, response.ended, reader.reusable?], bytes.dump

      cut = bytes[0, random.rand(bytes.size)]
      assert_raises(EOFError, cut.dump) { reader_of(split(cut, random)).read }
    end
  end

  def test_damaged_responses_raise_only_errors_of_the_connection_in_any_pieces
    outcomes = []
    each_random_response do |random, bytes|
      random.rand(1..3).times { bytes[random.rand(bytes.size), random.rand(3)] = NOISE.sample(random: random) }
      outcomes << outcome_of([bytes])
      assert_equal outcomes.last, outcome_of(split(bytes, random)), bytes.dump
    end
    assert_empty [EOFError, Malformed, Reader::ForeignProtocol] - outcomes
  end

  private

  # After the pieces, the block gives further bytes. Without one, the stream ends.
  def reader_of(pieces, &more)
    pieces = pieces.map(&:b)
    Reader.new { pieces.shift || more&.call }
  end

  def outcome_of(pieces)
    response = reader_of(pieces).read
    %i[status body content_type retry_after ended keeps_connection?].map { |name| response.public_send(name) }
  rescue EOFError, Malformed => error
    error.class
  end

  def split(bytes, random)
    rest = bytes.dup
    pieces = []
    pieces << rest.slice!(0, random.rand(1..40)) until rest.empty?
    pieces
  end

  def each_random_response
    random = Random.new(SEED)
    ROUNDS.times do
      status = [200, 204, 404, 503].sample(random: random)
      body = status == 204 ? "" : random.bytes(random.rand(60))
      framing, payload = status == 204 ? ["Server: x", ""] : frame(body, random)
      fields = [framing, "Ticketing-Ended: released", "X-Content-Length: 7"].shuffle(random: random).map { |field| vary(field, random) }
      interim = "HTTP/1.1 103 Early Hints\r\nContent-Length: 5\r\n\r\n" * random.rand(3)
      head = ["HTTP/1.1 #{status} -", *fields, "", ""].join(["\r\n", "\n"].sample(random: random))
      yield random, (interim + head).b + payload, status, body
    end
  end

  def frame(body, random)
    return ["Content-Length: #{body.size}", body] if random.rand(2).zero?

    chunks = split(body, random).map do |piece|
      size = piece.size.to_s(16).rjust(random.rand(12), "0")
      "#{size}#{["", ";a=b"].sample(random: random)}\r\n#{piece}\r\n"
    end
    ["Transfer-Encoding: chunked", "#{chunks.join}0\r\n#{"Content-Length: 1\r\n" * random.rand(2)}\r\n"]
  end

  def vary(field, random)
    name, value = field.split(": ")
    [name, name.upcase, name.downcase].sample(random: random) + [":", ": ", ":\t", ":\r\n "].sample(random: random) + value
  end
end
