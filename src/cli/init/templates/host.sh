
{{variable}}if [ ! -x ../serve ]; then
    echo "The application has no executable ./serve. Start its server on 127.0.0.1:8000 of {{proxy}}," \
        "with the variables of $PWD/applied/backend.env." >&2
    exit
fi
echo "{{proxy}}: backend" >&2
# The application's repository can also have rules in a parent folder, and in .git/info/exclude.
ignored=$(git -C .. ls-files -z --others --ignored --exclude-standard --directory 2>/dev/null |
    tr '\0' '\n' | sed 's/[[*?\\]/\\&/g; s|^|/|')
# A temporary repository selects the files that git does not ignore, and names them by their content.
GIT_DIR=$(mktemp -d)
export GIT_DIR GIT_WORK_TREE="$PWD/.."
trap 'rm -rf "$GIT_DIR"' EXIT
git init --quiet
mkdir -p "$GIT_DIR/info"
printf '%s\n' /.env "/${PWD##*/}" "$ignored" >"$GIT_DIR/info/exclude"
git -C .. add --all
release=$(git write-tree)
git -C .. archive "$release" >applied/backend.tar
tar -cf - backend.sh waxwing-backend.service waxwing-worker.service applied/backend.env applied/backend.tar |
    run '{{proxy}}' "sh backend.sh $release $restart"
