# frozen_string_literal: true

require_relative "scripted_http"

# Seat maps and picks.
class ReservationSeatsTest < Minitest::Test
  parallelize_me!

  Rejected = Ticketing::ReservationError
  NONE = -> { [] }

  def address = @address ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0")).listener("http")
  def client = @client ||= keep(Ticketing::ReservationClient.new(address))
  def seats(numbers) = numbers.map { |number| format("seat-%04d", number) }
  def take(keys) = client.create(keys: keys, lease: 600)
  def scripted_map(server, keys) = keep(Ticketing::ReservationClient.new(server.address)).seat_map(keys)

  def test_a_map_follows_holders_and_waiters
    keys = [+"a", :b, "좌석", "a"]
    hall = client.seat_map(keys)
    keys.first << "z"
    assert_equal "ffff", hall.states
    take("a")
    client.create(keys: %w[a 좌석], queue: true)
    assert_equal "hfqh", hall.states
    assert_equal "", client.seat_map([]).states
  end

  def test_a_map_beyond_the_size_of_a_request_keeps_its_order
    keys = seats(0...5000).map { |seat| seat + '"' * 110 }
    take(keys.values_at(0, 2500, -1))
    hall = client.seat_map(keys)
    2.times { assert_equal "h#{"f" * 2499}h#{"f" * 2498}h", hall.states }
  end

  def test_a_map_is_posted_once_and_again_when_the_leader_has_forgotten_it
    replies = [{id: "a/1", states: "f"}, {id: "a/1", states: "h"}, nil, {id: "b", states: "q"}, {id: "b", states: "ff"}]
    server = keep(ScriptedHttp.new { replies.shift&.then { |fields| [200, fields] } || [404, {code: "unknown_map"}] })
    hall = scripted_map(server, %w[a])
    assert_equal %w[f h q], Array.new(3) { hall.states }
    assert_match(/one state for each/, assert_raises(Rejected) { hall.states }.message)
    assert_equal %w[/v1/maps /v1/maps/a%2F1 /v1/maps/a%2F1 /v1/maps /v1/maps/b], server.requests.map(&:target)
  end

  def test_a_raw_pick_takes_the_first_run
    take("a2")
    from = [%w[a1 a2 a3], [:b1, "좌석".b]]
    cart = client.create(id: "ann", pick: 2, from: from, lease: 600)
    assert_equal %w[b1 좌석], cart.keys
    assert_equal cart.serial, client.create(id: "ann", pick: 2, from: from, lease: 600).serial
    assert_empty assert_raises(Rejected::Unavailable) { client.create(pick: 2, from: from) }.keys
  end

  def test_the_best_seats_are_adjacent_free_and_unsold
    hall = client.seat_map(seats(0...12))
    rows = seats(0...12).each_slice(4).to_a
    sold = -> { [:"seat-0005", "another-hall"] }
    take(seats([2]))
    assert_equal seats(8..10), hall.pick("ann", 3, rows: rows, sold: sold, lease: 600).keys
    assert_raises(Rejected::Unavailable) { hall.pick("bob", 3, rows: rows, sold: sold) }
    assert_equal "ffhfffffhhhf", hall.states

    rows[0][0].replace("seat-0011")
    assert_equal seats([11]), hall.pick("bob", 1, rows: rows, sold: sold).keys
  end

  def test_rows_may_be_empty_differ_from_the_maps_order_and_change_between_picks
    hall = client.seat_map(%w[a b c d e])
    take("d")
    rows = [[], %w[e c d]]
    assert_equal %w[c e], hall.pick("ann", 2, rows: rows, sold: NONE, lease: 600).keys
    rows.first.push("a", "b")
    assert_equal %w[a b], hall.pick("bob", 2, rows: rows, sold: NONE).keys
  end

  def test_the_sold_seats_are_read_after_the_map
    selling = take(%w[a b])
    just_before_the_sale = -> { Array(selling.release) }
    assert_equal %w[c d], client.seat_map(%w[a b c d]).pick("ann", 2, rows: [%w[a b c d]], sold: just_before_the_sale).keys
  end

  def test_a_repeated_call_returns_its_cart_unless_that_is_sold_or_differs
    hall = client.seat_map(%w[a b c d])
    cart = hall.pick("ann", 2, rows: [%w[b a c d]], sold: NONE, lease: 600)
    [%w[b a c d], %w[b a]].each do |row| # with other candidates, and without any
      assert_equal cart.token, hall.pick("ann", 2, rows: [row], sold: NONE, lease: 600).token
      error = assert_raises(Rejected::Conflict) { hall.pick("ann", 2, rows: [row], sold: -> { %w[a] }, lease: 600) }
      assert_includes error.message, "look for the buyer's order"
      assert_raises(Rejected::Conflict) { hall.pick("ann", 1, rows: [row], sold: NONE, lease: 600) }
    end
    assert_raises(Rejected::Conflict) { hall.pick("ann", 2, rows: [%w[a c b]], sold: NONE, lease: 600) }
    assert_equal "hhff", hall.states
  end

  def test_a_pick_goes_on_if_others_take_all_of_its_candidates_and_more_seats_exist
    attempts = 0
    overtaken = lambda do
      attempts += 1
      seats(0...1000).each_slice(16) { |keys| take(keys) } if attempts == 1
      []
    end
    assert_equal seats(1000...1016), client.seat_map(seats(0...1016)).pick("ann", 16, rows: [seats(0...1016)], sold: overtaken).keys
    assert_equal 2, attempts
  end

  def test_a_rejected_pick_is_repeated_until_the_timeout_only_if_that_can_help
    clock.stop
    [["unavailable", 1000, 1], ["unavailable", 1001, 3], ["conflict", 4, 3]].each do |code, size, creations|
      replies = {"PUT" => [409, {code: code}], "/v1/reservations/ann" => [404, {code: "not_found"}]}
      server = keep(ScriptedHttp.new { |request| replies[request.verb] || replies[request.target] || [200, {id: "m", states: "f" * size}] })
      slow = -> { [].tap { clock.advance(6) } }
      error = assert_raises(Rejected) { scripted_map(server, seats(0...size)).pick("ann", 1, rows: [seats(0...size)], sold: slow) }
      assert_equal [code, creations], [error.code, server.requests.count { |request| request.verb == "PUT" }]
    end
  end

  def test_a_piece_that_is_cut_keeps_a_whole_run_or_is_dropped
    rows = Ticketing::SeatIndex.new(seats(0...1010)).locate([seats(0...997), seats(997...1010)])
    assert_equal [seats(0...997), seats(997...1000)], Ticketing::Candidates.new(rows, 3, "f" * 1010).lists
    assert_equal [seats(0...997)], Ticketing::Candidates.new(rows, 4, "f" * 1010).lists
  end

  def test_concurrent_buyers_sell_out_the_hall_with_no_seat_twice
    hall = client.seat_map(seats(0...48))
    rows = seats(0...48).each_slice(12).to_a
    buyers = Array.new(12) { |buyer| in_thread { hall.pick("buyer-#{buyer}", 4, rows: rows, sold: NONE, lease: 600).keys } }
    assert_equal seats(0...48), buyers.flat_map(&:value).sort
  end

  def test_invalid_sets_of_candidates_hold_nothing
    hall = client.seat_map(%w[a b])
    [{pick: 0}, {pick: 17}, {pick: nil}, {from: nil}, {from: %w[a]}, {from: [[1]]}, {from: [["a b"]]}, {from: [%w[a a]]},
     {from: [seats(0..1000)]}, {queue: true}, {keys: %w[a]}].each do |wrong|
      assert_raises(Ticketing::InvalidInput, wrong.keys) { client.create(pick: 1, from: [%w[a]], **wrong) }
    end
    [{rows: [%w[a], %w[c]]}, {rows: %w[a b]}, {sold: %w[a]}, {sold: -> {}}, {sold: -> { [1] }}, {timeout: 0}].each do |wrong|
      assert_raises(Ticketing::InvalidInput, wrong.keys) { hall.pick("ann", 1, rows: [%w[a b]], sold: NONE, **wrong) }
    end
    assert_raises(Ticketing::InvalidInput) { hall.pick(nil, 1, rows: [%w[a b]], sold: NONE) }
    assert_equal "ff", hall.states
  end

  def test_the_guides_pick_runs_as_printed_and_its_cart_outlives_the_program
    program = File.read("#{Programs::ROOT}/ruby/README.md", encoding: "UTF-8")[/^```ruby seats\n(.*?)^```/m, 1]
    assert_equal "fffhhf\n", ruby(program.sub("127.0.0.1:5290", address))
    assert_equal %w[B1 B2], client.find("cart-7").keys
  end
end
