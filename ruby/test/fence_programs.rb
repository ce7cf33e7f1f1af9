# frozen_string_literal: true

module Fencing
  # One run of a program, which is a tree of steps. It keeps the writes and the fences that the program has not rolled back.
  class Run
    # Each write and each fence takes a row and a key of its own.
    ROWS = 150
    ERRORS = [ActiveRecord::ActiveRecordError, Ticketing::Error].freeze

    # +unprotected+ are the rows that a fault before the first fence has left to ActiveRecord alone, where a write may commit by
    # itself. It is nil if no fence was called on the transaction's connection.
    attr_reader :kept, :error, :unprotected, :statements, :locks, :deadlocks

    def self.generate(random, depth = 0)
      Array.new(random.rand(1..(depth.zero? ? 4 : 3))) do
        next %i[write write fence fence_record].sample(random: random) if depth == 4 || random.rand < 0.3 + 0.1 * depth

        [%i[savepoint savepoint rolled_back joined rescued retried retried_savepoint].sample(random: random), generate(random, depth + 1)]
      end
    end

    # The plan has the numbers of the locks that :deadlock, and of the statements that find the connection :lost.
    def initialize(model, faults, plan)
      @model = model
      @faults = faults
      @plan = plan
      @token = Process.clock_gettime(Process::CLOCK_MONOTONIC, :nanosecond) # higher than any earlier run's
      @kept = []
      @statements = @locks = @deadlocks = @row = 0
      @thread = Thread.current
    end

    def call(program)
      subscriber = ActiveSupport::Notifications.subscribe("sql.active_record", self)
      @model.transaction do
        @connection = connection
        perform(program)
      end
      self
    rescue *ERRORS => error
      @error = error
      self
    ensure
      ActiveSupport::Notifications.unsubscribe(subscriber)
      @faults.close
    end

    def stored
      Thread.new do
        @model.connection_pool.with_connection do |other|
          keys = other.select_values("SELECT name FROM ticketing_fence WHERE token = #{@token}")
          keys.map! { |key| other.try(:unescape_bytea, key) || key }
          (@model.where(stamp: @token.to_s).ids + keys.map { |key| Integer(key.delete_prefix("cell-")) }).sort
        end
      end.value
    end

    def start(_name, _id, payload)
      return unless Thread.current == @thread

      @faults.disconnect(payload[:connection]) if @plan.include?([:lost, @statements += 1])
    end

    def finish(_name, _id, payload)
      @has_failed ||= payload.key?(:exception)
      @deadlocks += 1 if payload[:exception_object].is_a?(ActiveRecord::Deadlocked)
    end

    private

    def connection = @model.connection_pool.with_connection(&:itself)
    def perform(steps) = steps.each { |step| send(*step) }

    def lock(query)
      @faults.deadlock_at(connection, query) if @plan.include?([:deadlock, @locks += 1])
    end

    def write
      row = (@row += 1)
      lock("SELECT * FROM cells WHERE id = #{row}")
      @model.where(id: row).update_all(stamp: @token.to_s)
      @kept << row
    end

    def fence(*records)
      key = "cell-#{@row += 1}"
      lock("SELECT * FROM ticketing_fence WHERE name = '#{key}'")
      @unprotected ||= @has_failed ? (1..@row).to_a : [] if connection.equal?(@connection)
      Fence.guard(Holder.new([key], @token, 600), *records, connection: connection)
      @kept << @row
    end

    def fence_record
      record = @model.instantiate("id" => @row += 1)
      lock("SELECT * FROM cells WHERE id = #{record.id}")
      fence(record)
    end

    def savepoint(steps, ending = nil)
      before = @kept.dup
      is_committed = @model.transaction(requires_new: true) do
        perform(steps)
        ending ? raise(ending) : true
      end
    ensure
      @kept = before unless is_committed
    end

    def rolled_back(steps) = savepoint(steps, ActiveRecord::Rollback)
    def joined(steps) = @model.transaction { perform(steps) }
    def retried_savepoint(steps) = retried([[:savepoint, steps]])

    def rescued(steps)
      perform(steps)
    rescue *ERRORS
      nil
    end

    def retried(steps)
      perform(steps)
    rescue *ERRORS
      raise if @row > ROWS / 2

      perform(steps)
    end
  end

  # A fenced transaction commits whole or not at all, and its outcome tells which. FENCE_PROGRAMS is the range of seeds.
  module GeneratedPrograms
    SEEDS = Range.new(*ENV.fetch("FENCE_PROGRAMS", "1..300").split("..").map { Integer(_1) })

    SEEDS.each_slice(50) do |seeds|
      define_method("test_generated_programs_from_#{seeds.first}_commit_whole_or_not_at_all") { check_programs(seeds) }
    end

    private

    def check_programs(seeds)
      models = (kind == "mariadb" ? [false, true] : [false]).map { |reconnect| cells(reconnect) }
      @seen = Hash.new(0)
      violations = seeds.filter_map { |seed| violation(seed, models[seed % models.size]) }
      assert violations.empty?, "#{violations.size} of #{seeds.size} programs:\n#{violations.min_by(5, &:size).join("\n")}"
      %i[deadlock lost failure].each { |event| assert_operator @seen[event], :>=, seeds.size / 10, "too few with #{event}" }
    ensure
      models&.each(&:remove_connection)
    end

    def cells(reconnect)
      create_cells unless connection.table_exists?(:cells)
      model = Fencing.const_set("Cell_#{kind}_#{reconnect}_#{name}", Class.new(ActiveRecord::Base))
      model.table_name = "cells"
      model.establish_connection(@seats.connection_pool.db_config.configuration_hash.merge(reconnect: reconnect))
      model.tap(&:first)
    end

    def create_cells
      connection.create_table(:cells) { |table| table.string :stamp }
      connection.execute("INSERT INTO cells (stamp) VALUES #{(["('')"] * Run::ROWS).join(", ")}")
      (1..Run::ROWS).each_slice(16) { |rows| guard(holder(1, rows.map { "cell-#{_1}" })) }
    end

    # Runs a program without a fault, then with one or two, and then retries it.
    def violation(seed, model)
      random = Random.new(seed)
      program = Run.generate(random)
      program = Run.generate(random) until program.flatten.size.between?(4, 20) && program.flatten.any?(/fence/)
      model.connection.verify!
      calm = Run.new(model, faults, []).call(program)
      plan = Array.new(random.rand(1..2)) do
        random.rand < 0.6 ? [:deadlock, random.rand(1..calm.locks)] : [:lost, random.rand(1..calm.statements)]
      end
      problem = wrong_without_faults(calm) || wrong_with_faults(model, program, plan)
      "seed #{seed}: #{problem}: #{program} with #{plan}" if problem
    end

    def wrong_without_faults(run) = run.error ? "without a fault, #{run.error.inspect}" : wrong_outcome(run)

    def wrong_with_faults(model, program, plan)
      run = Run.new(model, faults, plan).call(program)
      return unless run.unprotected

      @seen[:deadlock] += 1 if run.deadlocks.positive?
      @seen[:lost] += 1 if plan.any? { |fault, statement| fault == :lost && statement <= run.statements }
      @seen[:failure] += 1 if run.error
      wrong_outcome(run) || wrong_afterwards(model, program)
    end

    def wrong_outcome(run)
      stored = run.stored
      return ("succeeded with #{stored} of #{run.kept}" if stored != run.kept) unless run.error

      stored -= run.unprotected
      "raised #{run.error.class} and stored #{stored}" if stored.any?
    end

    def wrong_afterwards(model, program)
      reconnects = ActiveRecord::VERSION::MAJOR > 6 || model.connection_db_config.configuration_hash[:reconnect]
      model.connection.verify! unless reconnects
      return "a later transaction counts as fenced" if model.transaction { model.connection.try(:ticketing_fenced?) }

      wrong_without_faults(Run.new(model, faults, []).call(program))&.prepend("in the retry, ")
    rescue *Run::ERRORS => error
      model.connection_pool.disconnect!
      "the retry cannot begin: #{error.class}"
    end
  end
end
