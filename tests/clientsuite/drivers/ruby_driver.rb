# frozen_string_literal: true

# Drives the Ruby client for the suite.

require "time"
require "timeout"
require_relative "../../../ruby/lib/ticketing"

# The error with which the suite asks a block to fail.
class BlockError < StandardError; end

OUTCOMES = {
  BlockError => "raised",
  Ticketing::Lost => "lost",
  Ticketing::UntrustedServer => "error",
  Ticketing::NotConnected => "indeterminate",
  Ticketing::WaitTooLong => "wait_too_long",
  Ticketing::Timeout => "timeout",
  Timeout::Error => "timeout",
  Ticketing::ReservationError::Unavailable => "unavailable",
  Ticketing::ReservationError::Conflict => "conflict",
  Ticketing::ReservationError::Busy => "busy",
  Ticketing::ReservationError::NotFound => "not_found",
  Ticketing::ReservationError::UnknownSemaphore => "unknown_semaphore",
  Ticketing::InvalidInput => "invalid",
  Ticketing::Indeterminate => "indeterminate",
  Ticketing::Error => "error"
}.freeze

# Executes the suite's commands.
class Driver
  RESERVATION_COMMANDS = %w[create pick get renew change end].freeze
  RESERVATION_FIELDS = %w[
    id serial state token keys semaphore ended ahead away_ahead eta_seconds poll_after_seconds expires_in_seconds blocked open_at
  ].freeze
  SEMAPHORE_FIELDS = %w[state capacity inside waiting away reason message open_at shuffle braking].freeze
  # The readers that are not named after their fields.
  READERS = {
    "eta_seconds" => :eta, "poll_after_seconds" => :poll_after, "expires_in_seconds" => :remaining,
    "shuffle" => :shuffle?, "braking" => :braking?,
    "error_keys" => :keys, "error_reason" => :reason, "error_ended" => :ended, "error_retry_after" => :retry_after
  }.freeze

  # @rbs (Array[String]) -> void
  def initialize(words)
    _, addresses, *options = words
    retries = {timeout: parse(options)["retry"]&.to_i}.compact
    @client = Ticketing::ReservationClient.new(addresses, token: ENV.fetch("TICKETING_CLIENT_TOKEN", nil), **retries)
  end

  # @rbs () -> void
  def close = @client.close

  # @rbs (Array[String]) -> String
  def execute(words)
    command, *arguments = words
    limit = parse(arguments.grep(/=/)).values_at("deadline", "cancel").compact.first # the client can foresee neither
    result = Timeout.timeout(limit&.to_i) { dispatch(command, arguments) }
    "ok #{fields(command, result)}"
  rescue *OUTCOMES.keys => error
    _, outcome = OUTCOMES.find { |kind, _| error.is_a?(kind) }
    "#{outcome} #{fields(command, nil)} #{error_fields(error)} #{error.message.inspect}"
  end

  private

  def parse(words) = words.to_h { |word| word.split("=", 2) }

  def dispatch(command, arguments)
    name, *options = arguments
    case command
    when "hold" then hold(parse(arguments))
    when "create" then @current = @client.create(id: name, **request(parse(options)))
    when "get" then @current = @client.find(name)
    when "renew" then @current.renew(**request(parse(arguments)))
    when "change" then @current.change(request(parse(arguments))[:keys])
    when "lookup" then @client.lookup(request(parse(arguments))[:keys])
    when "end" then @current.release
    when "retire" then @current.retire
    when "map", "states", "pick" then use_map(command, name, parse(arguments.grep(/=/)))
    when "semaphore" then @client.semaphore(name)
    when "admin" then @admin = Ticketing::AdminClient.new(name, token: ENV.fetch("TICKETING_ADMIN_TOKEN"))
    else control(command, name, parse(options))
    end
  end

  def use_map(command, id, options)
    case command
    when "map"
      @seats = options["keys"]&.split(",") || Array.new(options["seats"].to_i) { |number| "seat-#{number}" }
      @map = @client.seat_map(@seats)
    when "states" then @map.states
    else
      rows = lists(options["rows"]) || @seats.each_slice(options["row_length"].to_i).to_a
      sold = -> { options.fetch("sold", "").split(",") }
      @current = @map.pick(id, options["count"].to_i, rows: rows, sold: sold, lease: options["lease"]&.to_i)
    end
  end

  def lists(text) = text&.split("/")&.map { |list| list.split(",") }

  def control(command, name, options)
    controls = {capacity: options["capacity"]&.to_i, rate: options["rate"], reason: options["reason"], message: options["message"]}.compact
    @admin.public_send("#{command}_semaphore", name, **controls)
  end

  def request(options)
    queue = options["queue"] == "true" if options.key?("queue")
    numbers = options.slice("pick", "lease", "idle", "claim", "max_wait", "wait").to_h { |name, text| [name.to_sym, text.to_i] }
    {keys: options["keys"]&.split(","), semaphore: options["semaphore"], from: lists(options["from"]), queue: queue, **numbers}.compact
  end

  def hold(options)
    choice = options["throw_if_lost"] == "true" if options.key?("throw_if_lost")
    @client.hold(raise_if_lost: choice, **request(options)) do |held|
      options.fetch("fences", "").split(",").each do |ending|
        held.mark_fenced(committed: false)
        held.mark_fenced(committed: true) if ending == "commit"
      end
      puts "held #{held.token}"
      command = $stdin.gets(chomp: true)
      raise BlockError if command == "raise"
    end
  end

  def fields(command, result)
    return describe(result, SEMAPHORE_FIELDS) if result.is_a?(Ticketing::Semaphore)
    return "states=#{result}" if result && command == "states"
    return "keys=#{notation(result.values)}" if result.is_a?(Hash)

    describe(@current, RESERVATION_FIELDS) if @current && RESERVATION_COMMANDS.include?(command)
  end

  def error_fields(error)
    case error
    when Ticketing::WaitTooLong then describe(error, %w[error_retry_after])
    when Ticketing::Timeout then "outage=#{error.is_a?(Ticketing::NotConnected)}"
    when Ticketing::ReservationError then describe(error, %w[error_keys error_reason error_ended error_retry_after])
    end
  end

  def describe(object, names) = names.map { |name| "#{name}=#{notation(object.public_send(READERS.fetch(name, name)))}" }.join(" ")

  def notation(value) = value.is_a?(Time) ? value.iso8601 : Array(value).join(",")
end

$stdout.sync = true
driver = Driver.new($stdin.gets.split)
puts "done ok"
$stdin.each_line do |line|
  puts "done #{driver.execute(line.split)}" unless line.chomp == "return" # meant for a block that was interrupted
end
driver.close
