#!/usr/bin/env bash
# Checks the gem without nodes: rubocop, the signatures, and the tests with each Ruby of the
# arguments. scripts/checks/ruby_gem.py runs the tests that need nodes.
set -euo pipefail
cd "$(dirname "$0")/.."
unset "${!WAXWING_@}"
rubocop --cache false . ../../scripts/checks/rails_recipe --config .rubocop.yml
# Debian adds Ruby's version to the name.
"$(command -v rbs || ls /usr/bin/rbs[0-9]*)" -I sig validate --silent
for ruby in "${@:-ruby}"; do
    "$ruby" --version
    "$ruby" -w -I lib -e 'Dir["./test/*_test.rb"].each { require _1 }'
done
if ruby -r logger -r rails -r action_cable -r active_record -r active_job -r sqlite3 -e ''; then
    ruby -I lib -e 'Dir["./test/cable/*_test.rb"].each { require _1 }'
else
    echo "the classes of Action Cable: not run (install Rails and ruby-sqlite3)"
fi
