# RuboCop's defaults, adjusted to the style of the gem. Run it with scripts/lint ruby.
AllCops:
  TargetRubyVersion: 3.1
  NewCops: enable
  SuggestExtensions: false

Layout/LineLength:
  Max: 140
Layout/SpaceInsideHashLiteralBraces:
  EnforcedStyle: no_space

Lint/AmbiguousOperatorPrecedence:
  Enabled: false # a + b * c needs no parentheses

Metrics/AbcSize:
  Max: 35
  CountRepeatedAttributes: false
Metrics/ClassLength:
  Max: 150
Metrics/CyclomaticComplexity:
  Max: 14
Metrics/MethodLength:
  Max: 20
Metrics/ParameterLists:
  CountKeywordArgs: false
Metrics/PerceivedComplexity:
  Max: 14

Naming/RescuedExceptionsVariableName:
  PreferredName: error

Style/Documentation:
  Exclude: ["**/test/**/*"]
Style/HashSyntax:
  EnforcedShorthandSyntax: never
Style/StringLiterals:
  EnforcedStyle: double_quotes
Style/StringLiteralsInInterpolation:
  EnforcedStyle: double_quotes
