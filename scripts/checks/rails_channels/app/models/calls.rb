# The calls of the classes, for the check. Each line has the user's name and some words.
module Calls
  def self.record(user, *words)
    Rails.root.join("calls").write("#{user&.name || 'visitor'} #{words.join(' ')}\n", mode: "a")
  end
end
