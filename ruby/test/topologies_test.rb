# frozen_string_literal: true

require_relative "scripted"

# Plays client/testdata/topologies.txt, which explains the steps.
class TopologiesTest < Minitest::Test
  include Scripted
  parallelize_me!

  # Each grants its position here, from 1, as the token.
  HOSTS = %w[a b c d e f lb].freeze
  STOP = "on connect always: cut\nnow cut"
  WARNINGS = {"another" => /now leads to another cluster/, "outdated" => /list of servers is outdated/}.freeze
  STEP_SECONDS = 0.05

  File.read(File.join(Programs::ROOT, "client/testdata/topologies.txt")).strip.split("\n\n").drop(1).each do |row|
    title, *steps = row.split("\n\t")
    define_method("test_#{title.gsub(/\W+/, "_")}") do
      steps.each do |step|
        @step = step
        play(*step.split)
      end
    end
  end

  def setup
    clock.stop
    @servers = Hash.new { |servers, host| servers[host] = server(STOP) }
    @tickets = []
    @said = Said.new
  end

  def play(word, *args)
    case word
    when "list" then @made = broker(addresses(args), ready: false, logger: @said)
    when "pass" then pass_time(args[0]) { false }
    when "served" then assert_equal args[0], await(args[1]), @step
    when "unserved" then assert_equal "nobody", await(args[0]), @step
    when "undialed" then args.each { |host| assert_empty @servers[host].events("connect"), @step }
    when "first" then assert_equal args[0], @tickets.first.remaining.zero? ? "lost" : "kept"
    when "warned" then assert_equal args, warnings
    else word.split(",").each { |name| change(*name.split("="), verb: args[0], args: args.drop(1)) }
    end
    settle if @made
  end

  def addresses(hosts) = hosts.map { |host| @servers[host].address }
  def warnings = WARNINGS.flat_map { |word, pattern| @said.grep(pattern).map { word } }

  def change(host, name = host, verb:, args:)
    grant = "on join always: granted token=#{HOSTS.index(host) + 1}"
    hello = "hello sequence=#{args[0]} key=#{@servers[name].address}"
    others = addresses(args.drop(1)).join(" ")
    lines = case verb
            when "leads" then [grant, *greeting(%(#{hello}; raw "P#{others}\\n"))]
            when "follows" then following(greeting("#{hello} flags=0"), others)
            when "stands-alone" then [grant, "hello flags=3 sequence=#{args[0]}"]
            when "omits-hello" then [grant.sub("join", "acquire"), "places off"]
            when "stops" then [STOP]
            else flunk "unknown step: #{verb}"
            end
    # No link may take the server's new state before the step is complete.
    while_paused { @servers[host].say(["forget", *lines].join("\n")) }
  end

  def greeting(hello) = [hello, "now #{hello}"]

  def following(greeting, leader)
    return ["on join always: error no_leader; cut", *greeting] if leader.empty?

    ["on join always: moved #{leader}; cut", *greeting, "on login always: notice #{leader}", "now notice #{leader}"]
  end

  def while_paused(&) = @made ? exchange_of(@made).exclusively(&) : yield

  # Returns the host that grants an acquire within the limit, or "nobody".
  def await(limit)
    @call ||= waiting { @made.acquire("key-#{@tickets.size}", 60, 240, 0) }
    pass_time(limit) { !@call.alive? }
    return "nobody" if @call.alive?

    @tickets << @call.value
    @call = nil
    HOSTS[@tickets.last.token - 1]
  end

  # Moves the clock only while the client has nothing to do, so that no result depends on the speed of the machine.
  def pass_time(seconds)
    settle
    (Float(seconds) / STEP_SECONDS).round.times do
      break if yield

      clock.advance(STEP_SECONDS)
      settle
    end
  end

  def settle
    exchange = exchange_of(@made)
    wait_until("idle client at #{@step}") do
      exchange.exclusively do
        exchange.route_waiting
        answered = !@call&.alive? || exchange.any_waiting?
        exchange.members.links.all? { |link| idle?(link, exchange.members.sessions) } && answered
      end
    end
  end

  def idle?(link, sessions)
    session = sessions.find { |candidate| candidate.instance_variable_get(:@link) == link }
    return quiet?(link.instance_variable_get(:@channel)) && session.leftovers.all?(&:empty?) if session
    return true if link.instance_variable_get(:@rests_until).to_f > clock.now || settling?(link)

    link.ring
    false
  end

  # A connection of the base protocol listens for a while before its session begins.
  def settling?(link) = link.instance_variable_get(:@thread).backtrace_locations&.any? { |frame| frame.base_label == "listen" }

  # A link closes its socket before it reports the session's end, and a closed socket has nothing unread.
  def quiet?(channel) = !channel.unread? && !channel.instance_variable_get(:@socket).closed?
end
