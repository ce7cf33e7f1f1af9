# frozen_string_literal: true

require "securerandom"

module Ticketing
  module Fence
    # Extends ActiveRecord::Base. In a fenced transaction, a record that was loaded before the fence must not overwrite a value
    # that it has never seen.
    module CurrentRecord # :nodoc:
      # The types that survive a round trip. Of other values, only the presence is compared.
      EXACT_TYPES = [String, Integer, TrueClass, FalseClass].freeze

      # Makes the records that this fiber loads from now on count as current.
      def self.watch(connection)
        ActiveRecord::Base.prepend(self)
        connection.ticketing_fence_id = SecureRandom.hex(8)
        Thread.current[:ticketing_fence_id] = connection.ticketing_fence_id
      end

      # Returns the model's connection if it is in a fenced transaction.
      def self.fenced_connection(model)
        return unless Thread.current[:ticketing_fence_id]

        connection = model.connection
        connection if connection.is_a?(NoReconnect) && connection.ticketing_fenced?
      end

      # Raises OutdatedSnapshot if the row differs from what the record has loaded of these attributes.
      def self.check(record, names)
        model = record.class
        names = (names & model.column_names).reject { |name| model.columns_hash[name].default_function }
        return if names.empty? || model.locking_enabled?

        row = model.unscoped.where(model.primary_key => [record.id_in_database]).lock(Table.for(model.connection).snapshot_reads?)
        found = model.uncached { row.pluck(*names) }
        values = names.one? ? found : found.first
        return unless found.empty? || names.zip(values).any? { |name, value| differ?(record.attribute_in_database(name), value) }

        raise OutdatedSnapshot, "this #{model.name} was loaded before the fence, and its row has changed since; pass it to the fence"
      end

      def self.differ?(old, new)
        return false if old.instance_of?(Object) # ActiveRecord's placeholder for an attribute that was not selected
        return !old.equal?(new) if old.nil? || new.nil?

        old != new && [old, new].all? { |value| EXACT_TYPES.include?(value.class) }
      end

      def reload(*)
        super.tap { ticketing_note_load }
      end

      def update_columns(attributes)
        ticketing_check(attributes.keys.map(&:to_s)) if persisted?
        super
      end

      private

      def init_internals
        super
        ticketing_note_load
      end

      def _update_row(names, action = "update")
        ticketing_check(names) unless action == "touch"
        super
      end

      def ticketing_note_load
        @ticketing_fence_id = Thread.current[:ticketing_fence_id]
      end

      def ticketing_check(names)
        connection = CurrentRecord.fenced_connection(self.class)
        return if connection.nil? || @ticketing_fence_id == connection.ticketing_fence_id

        CurrentRecord.check(self, names)
      end
    end
  end
end
