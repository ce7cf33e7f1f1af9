# frozen_string_literal: true

# All tests. The last line counts them, as scripts/test has it. WITHOUT_FENCE leaves out those that need ActiveRecord.

require_relative "support"
files = Dir[File.join(__dir__, "*_test.rb")].sort
files.delete(File.join(__dir__, "fencing_test.rb")) if ENV["WITHOUT_FENCE"]
files.each { |file| require file }

class Count < Minitest::StatisticsReporter
  def report
    super
    puts "#{count - failures - errors - skips} passed, #{failures + errors} failed, #{skips} skipped"
  end
end

Minitest.extensions << "count"

def Minitest.plugin_count_init(_options)
  reporter << Count.new
end
