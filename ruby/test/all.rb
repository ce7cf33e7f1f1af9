# frozen_string_literal: true

# All tests. The last line counts them, as scripts/test has it.

require_relative "support"
Dir[File.join(__dir__, "*_test.rb")].sort.each { |file| require file }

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
