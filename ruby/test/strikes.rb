# frozen_string_literal: true

# ruby strikes.rb LOCK_ADDRESS HTTP_ADDRESS CALL KIND
#
# Repeats a call, and interrupts it one step later each time, while another thread takes other keys.
# Prints each fault, and then the number of steps. It is a program because signals strike the main thread.

require "ticketing"
require "timeout"
require_relative "patience"

# Passes warnings on, except that of a silent server. On a busy machine, interrupted calls make a healthy one look so.
module FailoverFilter
  def self.warn(text) = text.include?("before its callers left") || Kernel.warn(text)
end

class Strikes
  # Neither the lock client nor the HTTP client may take this for a failure of its own.
  class Strike < Timeout::Error; end

  LIBRARY = File.expand_path("../lib", __dir__)
  # A step is a line. The long form adds the returns from C, where a system call's result can be lost.
  EVENTS = ENV["STRIKES"] == "all" ? %i[line c_return] : %i[line]
  # Steps differ from call to call, so one call that ends before its strike proves nothing.
  MISSES = 5

  def initialize(lock_address, http_address)
    @broker, @judge = Array.new(2) { Ticketing::TicketBroker.new(lock_address).wait_ready(PATIENCE) }
    @client = Ticketing::ReservationClient.new(http_address, logger: FailoverFilter)
    @client.hold(keys: ["autoload"], &:token)
    trap("USR1") { raise Strike }
  end

  def run(call, kind)
    misses = direct = 0
    (1..).each do |step|
      @place = nil
      try(call, kind, step)
      misses += 1 unless @place
      direct += 1 if @place&.include?("direct_path.rb")
      return puts("#{step - misses} steps, #{direct} on the direct path") if misses == MISSES
    end
  end

  private

  def try(call, kind, step)
    key = "#{call}-#{kind}-#{step}"
    prepare(call, key)
    other = Thread.new { 2.times { @broker.acquire("other-#{key}", PATIENCE, 250, 0, &:token) } }
    kind == "kill" ? Thread.new { interrupted(call, kind, step, key) }.join : interrupted(call, kind, step, key)
    other.join
    [key, "other-#{key}"].each { |each| @judge.acquire(each, PATIENCE, 250, 0, &:token) }
  rescue Ticketing::Error => error
    puts "#{@place}: #{error.message}"
  end

  def prepare(call, key)
    @broker.acquire("warm", PATIENCE, 250, 0, &:token)
    open_direct_path
    return unless call == "queued"

    ticket = @judge.acquire(key, 0, 250, 0)
    Thread.new { sleep(0.01) && ticket.release } # most calls are queued by then
  end

  def open_direct_path
    exchange = @broker.instance_variable_get(:@exchange)
    until exchange.direct_path&.instance_variable_get(:@open)
      exchange.exclusively { exchange.members.sessions.each { |session| session.send(:offer_direct_path, Float::INFINITY) } }
      Thread.pass
    end
  end

  def interrupted(call, kind, step, key)
    trace = TracePoint.new(*EVENTS) do |point|
      next unless point.path.start_with?(LIBRARY, "<internal:io>") && (step -= 1).zero?

      @place = "#{point.path}:#{point.lineno}"
      strike(kind)
    end
    trace.enable(target_thread: Thread.current) { perform(call, key) }
    puts "#{@place}: the interrupt was swallowed" if @place
  rescue Strike
    nil
  end

  def perform(call, key)
    case call
    when "hold" then @client.hold(keys: [key], lease: 250, &:token)
    when "release" then @broker.acquire(key, PATIENCE, 250, 0, keep_alive: true) { |ticket| ticket.renew.release }
    else @broker.acquire(key, PATIENCE, 250, 0, &:token)
    end
  end

  def strike(kind)
    target = Thread.current
    case kind
    when "signal" then Process.kill(:USR1, Process.pid)
    when "raise" then Thread.new { target.raise(Strike) }.join
    when "kill" then Thread.new { target.kill }.join
    end
  end
end

Strikes.new(*ARGV.first(2)).run(*ARGV.last(2))
