# frozen_string_literal: true

require "set"

module Ticketing
  module Fence
    # Extends an ActiveRecord adapter, to keep what a fenced transaction has written.
    module OwnUpdates # :nodoc:
      # Matches a statement that changes existing rows.
      UPDATE = /\bUPDATE\s.*\bSET\s|\bDUPLICATE KEY UPDATE\s/im
      # Matches a word of a name, as bytes.
      WORD = /[a-z_\x80-\xFF][\w\x80-\xFF]*/in

      # The writes of records; see Writes.
      def ticketing_writes = @ticketing_writes ||= []

      # What records from before the fence have saved: the record's object ID and the value, by table, ID and column.
      def ticketing_saves = @ticketing_saves ||= {}

      # Attributes the block's statements to the row with this ID.
      def ticketing_saving(id)
        @ticketing_saved_id = id.to_s
        yield
      ensure
        @ticketing_saved_id = nil
      end

      # Whether an UPDATE since the fence has named the table and the columns, other than to save another row's record.
      def ticketing_updated?(table, columns, id)
        names = [table.split(".").last, *columns].map { |name| ticketing_words(name) }.reduce(:|)
        ticketing_updates.any? { |words, saved_id| words >= names && [nil, id.to_s].include?(saved_id) }
      end

      def ticketing_settle(abandoned:)
        Writes.settle(ticketing_writes, abandoned: abandoned)
        ticketing_writes.clear
      end

      def ticketing_forget = [ticketing_saves, ticketing_updates].each(&:clear)

      # An UPDATE that matches no row explains no change.
      def update(...)
        known = ticketing_updates.size
        super.tap { |count| ticketing_updates.subtract(ticketing_updates.drop(known)) if count.eql?(0) }
      end

      private

      def ticketing_updates = @ticketing_updates ||= Set.new

      # The result is never empty, because that would match every statement.
      def ticketing_words(text)
        words = text.b.scan(WORD)
        words.empty? ? Set[text.b] : words.to_set
      end

      def log(sql, ...)
        ticketing_updates << [ticketing_words(sql), @ticketing_saved_id] if ticketing_fenced? && sql.is_a?(String) && UPDATE.match?(sql.b)
        super
      end
    end
  end
end
