# frozen_string_literal: true

require "securerandom"
require_relative "transport"

module Ticketing
  # A client of the reservation API, the listener at +HTTP_BIND+. It is safe for threads and forks.
  #
  #   client = Ticketing::ReservationClient.new("https://tickets.example.com", token: ENV["TICKETING_CLIENT_TOKEN"])
  #   cart = client.create(keys: %w[seat-1 seat-2], lease: 900)
  #   client.find(cart.id).release # in any process
  #
  # Calls raise a ReservationError, InvalidInput, AuthFailed or Forbidden when rejected, NotConnected when no server was
  # reachable, and Indeterminate when the outcome is unknown.
  class ReservationClient
    # A valid reservation ID.
    ID = /\A[A-Za-z0-9_-]{1,64}\z/
    # The number of keys in one lookup request.
    LOOKUP_KEYS = 1000

    # Does not connect.
    #
    # [addresses] URLs or "host:port", as an array or a comma-separated string
    # [token]     the client token
    # [tls]       as for TicketBroker.new; an https URL alone uses the system's roots
    # [timeout]   seconds for a request and its retries, in addition to a long poll
    # [logger]    receives warnings; the default is standard error
    def initialize(addresses, token: nil, tls: nil, timeout: 15, logger: nil)
      @logger = logger || Kernel
      context = TLS.context(tls) { |warning| @logger.warn("ticketing: #{warning}") }
      @transport = Transport.new(addresses, Text.secret(token), context, Terms.duration(:timeout, timeout, 0.001..))
    end

    # Creates a Reservation, held or waiting. Repeating the call with the same +id+ returns the same reservation until it ends.
    #
    # [keys]      1 to 16 keys, all or none
    # [semaphore] instead of keys, the semaphore to take one permit of
    # [id]        see ID; random by default
    # [lease]     seconds that the grant lasts (30)
    # [queue]     whether to queue instead of raising ReservationError::Unavailable (false for keys, true for a semaphore)
    # [idle]      seconds without a poll after which a waiter is dropped (300)
    # [claim]     seconds for which an offer is kept (30)
    def create(keys: nil, semaphore: nil, id: nil, lease: nil, queue: nil, idle: nil, claim: nil)
      body = {keys: keys && Terms.keys(keys), semaphore: semaphore && Terms.key(semaphore), queue: queue}.compact
      {lease: lease, idle: idle, claim: claim}.compact.each do |name, seconds|
        body[:"#{name}_seconds"] = Terms.duration(name, seconds, 0..).ceil
      end
      Reservation.new(@transport, *@transport.request("PUT", path(id || SecureRandom.urlsafe_base64), body: body))
    end

    # Reads a Reservation without side effects. Raises ReservationError::NotFound if it has ended, or has another +serial+.
    def find(id, serial: nil)
      reservation = Reservation.new(@transport, *@transport.request("GET", path(id)))
      return reservation if serial.nil? || serial.to_s == reservation.serial

      raise ReservationError::NotFound.new("reservation #{id} with serial #{serial} has ended", problem: {"code" => "not_found"})
    end

    # Creates a reservation, waits up to +wait+ seconds for it, and yields it while renewing its lease. Releases it however the
    # call ends. Returns the value of the block, or raises Lost if the lease was lost before the block returned.
    #
    # +on_position+ is called with the Reservation before each poll. The other options are those of #create.
    def hold(wait: Terms::LONG_WAIT_SECONDS.end, on_position: nil, **options)
      raise InvalidInput, "hold needs a block; use create for a reservation that outlives the call" unless block_given?

      scoped(options.merge(id: options[:id] || SecureRandom.urlsafe_base64)) do |reservation|
        reservation.wait(wait) { on_position&.call(reservation) }.keep_alive(options[:lease]&.to_f)
        result = yield reservation
        raise Lost.new("reservation #{reservation.id} was lost while its block ran", key: reservation.key) if reservation.lost?

        result
      end
    end

    # Maps each key to +:free+, +:held+ or +:queued+. The result may be stale.
    def lookup(keys)
      Array(keys).map { |key| Terms.key(key) }.uniq.each_slice(LOOKUP_KEYS).with_object({}) do |slice, states|
        fields, = @transport.request("POST", "/v1/keys/lookup", body: {keys: slice})
        states.update(fields["keys"].transform_values(&:to_sym))
      end
    end

    # Closes the idle connections. Reservations are unaffected.
    def close
      @transport.close
      nil
    end

    def inspect = "#<#{self.class} #{@transport.inspect}>" # :nodoc:

    private

    def path(id)
      raise InvalidInput, "reservation ID #{id.inspect} must be 1 to 64 characters of A-Za-z0-9_-" unless ID.match?(id.to_s.b)

      "/v1/reservations/#{id}"
    end

    def scoped(options)
      pid = Process.pid
      yield reservation = create(**options)
    rescue Error, ArgumentError => error
      rejected = reservation.nil? && !error.is_a?(Indeterminate)
      raise
    ensure
      clean_up(reservation, options) if !rejected && pid == Process.pid
    end

    # An interrupted creation is repeated to learn its serial: deleting by ID alone could end a different reservation.
    def clean_up(reservation, options)
      (reservation || create(**options)).release
    rescue Error => error
      @logger.warn("ticketing: reservation #{options[:id]} was not released and is left to expire: #{error.message}")
    end
  end
end
