AllCops:
  TargetRubyVersion: 3.1
  NewCops: disable
  SuggestExtensions: false

Layout/LineLength:
  Max: 100

Style/StringLiterals:
  EnforcedStyle: double_quotes

# A method or a file is split when it has two jobs, not at a number of lines.
Metrics:
  Enabled: false

Naming/FileName:
  Exclude: [lib/waxwing-client.rb]

# The names of Python's client.
Naming/MethodParameterName:
  AllowedNames: [ca, id]
