# frozen_string_literal: true

require_relative "support"

# Repeated creations, and the guide's cart, with the real server.
class ReservationCartsTest < Minitest::Test
  parallelize_me!

  Rejected = Ticketing::ReservationError

  def address = @address ||= keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0")).listener("http")
  def client = keep(Ticketing::ReservationClient.new(address))

  def test_a_changed_cart_conflicts_with_its_first_creation_and_stays
    cart = client.create(id: "ann", keys: %w[좌석 a], lease: 600)
    assert_equal cart.serial, client.create(id: "ann", keys: %w[a 좌석 a], lease: 600).serial
    cart.change("b")
    error = assert_raises(Rejected::Conflict) { client.create(id: "ann", keys: %w[좌석 a], lease: 600) }
    assert_equal [409, "conflict"], [error.status, error.code]
    assert_raises(Rejected::Conflict) { client.hold(id: "ann", keys: %w[좌석 a], lease: 600) { flunk } }
    assert_equal %w[b], client.find("ann").keys
  end

  def test_the_guides_cart_runs_as_printed
    program = File.read("#{Programs::ROOT}/ruby/README.md", encoding: "UTF-8")[/^```ruby carts\n(.*?)^```/m, 1]
    assert_equal "3\n", ruby(program.sub("127.0.0.1:5290", address))
  end
end
