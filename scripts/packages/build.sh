#!/usr/bin/env bash
# Builds the packages for people without Rust. The server is a Python wheel, an npm package, a Debian
# package, a container image and a Helm chart, all from the same program. The clients for Python,
# Node.js and Ruby are packages of their own.
#
#   scripts/packages/build.sh DIR PROGRAM...      one program for each processor
#
#   PYTHON=path        a Python with hatchling; without it, the script installs hatchling
#
# `cargo xtask package` builds the programs and runs this script. Needs Python, npm, Ruby, dpkg-deb and
# buildah.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec </dev/null
source=$PWD/scripts/packages
export LC_ALL=C

if [ $# -lt 2 ] || [[ $1 = -* ]]; then
    echo "packages: usage: scripts/packages/build.sh DIR PROGRAM...; or run cargo xtask package" >&2
    exit 64
fi
mkdir -p "$1"
out=$(realpath "$1")
binaries=()
for binary in "${@:2}"; do
    binaries+=("$(realpath "$binary")")
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

python=${PYTHON:-python3}
if ! "$python" -c 'import hatchling' 2>/dev/null; then
    "$python" -m venv "$work/venv"
    python=$work/venv/bin/python
    "$python" -m pip install --quiet --disable-pip-version-check hatchling
fi

# Creates the manual page and the completions, which are the same for all processors.
make_help() {
    local binary
    for binary in "${binaries[@]}"; do
        version=$("$binary" --version 2>/dev/null) || continue
        version=${version#waxwing }
        "$python" "$source/man.py" "$binary" | gzip -9n >"$work/waxwing.1.gz"
        for shell in bash zsh fish; do
            "$binary" completions $shell >"$work/completions.$shell"
        done
        return
    done
    echo "packages: none of the programs runs on this machine; add one that does with --binary, for the manual page" >&2
    return 1
}

# Sets the names that packages have for the program's processor, and the glibc that it needs.
inspect() {
    case $(readelf -h "$1" | sed -n 's/.*Machine: *//p') in
        *X86-64) machine=x86_64 debian=amd64 node=x64 ;;
        AArch64) machine=aarch64 debian=arm64 node=arm64 ;;
        *)
            echo "packages: $1 is no program for Linux on x86-64 or ARM" >&2
            return 1
            ;;
    esac
    glibc=$(readelf -W --version-info "$1" | grep -o 'GLIBC_2[0-9.]*' | sort -uV | tail -1)
    glibc=${glibc#GLIBC_}
    if [ -z "$glibc" ]; then
        echo "packages: $1 is static, and crashes on some systems; let cargo xtask package build the program" >&2
        return 1
    fi
}

wheel() {
    local folder=$work/wheel-$machine
    cp -r "$source/wheel" "$folder"
    cp LICENSE "$folder/"
    cp "$program" "$folder/waxwing_server/waxwing"
    (
        cd "$folder"
        export WAXWING_VERSION=$version WAXWING_PLATFORMS=manylinux_${glibc/./_}_$machine
        "$python" -m hatchling build --target wheel --directory "$out"
    )
}

# One package has the programs of all processors, from $work/npm.
npm_package() {
    cp "$source"/npm/* LICENSE "$work/npm/"
    sed -i "s/\"version\": .*/\"version\": \"$version\",/" "$work/npm/package.json"
    npm pack --silent --pack-destination "$out" "$work/npm"
}

deb() {
    local root=$work/deb-$machine share
    share=$root/usr/share
    install -D "$program" "$root/usr/bin/waxwing"
    install -d "$root/var/lib/waxwing" "$root/usr/lib/systemd/system"
    sed 's|/usr/local/bin/|/usr/bin/|' scripts/deploy/waxwing.service >"$root/usr/lib/systemd/system/waxwing.service"
    install -D -m 644 "$source/debian/waxwing.toml" "$root/etc/waxwing/waxwing.toml"
    install -D -m 644 LICENSE "$share/doc/waxwing/copyright"
    install -D -m 644 "$work/waxwing.1.gz" "$share/man/man1/waxwing.1.gz"
    install -D -m 644 "$work/completions.bash" "$share/bash-completion/completions/waxwing"
    install -D -m 644 "$work/completions.zsh" "$share/zsh/vendor-completions/_waxwing"
    install -D -m 644 "$work/completions.fish" "$share/fish/vendor_completions.d/waxwing.fish"
    install -D -t "$root/DEBIAN" "$source"/debian/{postinst,prerm,postrm}
    install -m 644 "$source/debian/conffiles" "$root/DEBIAN/"
    sed "s/@VERSION@/$version/; s/@ARCHITECTURE@/$debian/; s/@SIZE@/$(du -sk "$root" | cut -f1)/
         s/@DEPENDS@/adduser, libc6 (>= $glibc)/" "$source/debian/control" >"$root/DEBIAN/control"
    dpkg-deb --root-owner-group -Zxz -z1 --build "$root" "$out/waxwing_${version}_$debian.deb"
}

# The image has the loader and the libraries of this machine, or of Debian's cross compiler.
image() {
    if ! command -v buildah >/dev/null; then
        echo "packages: container image: NOT BUILT: install buildah"
        return
    fi
    local context=$work/image-$machine loader library
    local store=(--root "$work/store" --runroot "$work/run" --storage-driver vfs)
    install -D "$program" "$context/out/waxwing"
    install -d "$context/out/var/lib/waxwing"
    install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$context/etc/ssl/certs/ca-certificates.crt"
    loader=$(readelf -l "$program" | sed -n 's/.*interpreter: \(.*\)]/\1/p')
    for library in "$loader" $(readelf -d "$program" | sed -n 's/.*NEEDED.*\[\(.*\)]/\1/p'); do
        case $library in
            /*) to=$library ;;
            *) to=/lib/$machine-linux-gnu/$library ;;
        esac
        from=/lib/$machine-linux-gnu/${library##*/}
        [ -e "$from" ] || from=/usr/$machine-linux-gnu/lib/${library##*/}
        install -D "$from" "$context/libraries$to"
    done
    # The build stage of the Dockerfile is replaced by this folder.
    sed -n '/^FROM scratch/,$p' Dockerfile | sed 's/--from=build //; /^FROM/a COPY libraries /' >"$context/Dockerfile"
    buildah "${store[@]}" build --quiet --isolation chroot --format docker --arch "$debian" --tag waxwing "$context" >/dev/null
    buildah "${store[@]}" push --quiet --format v2s2 waxwing "dir:$work/image-files-$machine"
    "$python" "$source/archive.py" "$work/image-files-$machine" "waxwing:$version" waxwing:latest >"$out/waxwing-$version-image-$debian.tar"
}

chart() {
    cp -rL "$source/helm" "$work/waxwing"
    sed -i "s/^\(version\|appVersion\): .*/\1: $version/" "$work/waxwing/Chart.yaml"
    tar -C "$work" --owner 0 --group 0 -czf "$out/waxwing-$version-chart.tgz" waxwing
}

clients() {
    (cd clients/python && "$python" -m hatchling build --target wheel --directory "$out")
    gem build -C clients/ruby waxwing-client.gemspec --output "$out/waxwing-client-$version.gem"
    cd clients/typescript
    [ -d node_modules ] || npm ci --silent --no-audit --no-fund --ignore-scripts
    npm pack --silent --pack-destination "$out"
}

make_help
for binary in "${binaries[@]}"; do
    inspect "$binary"
    program=$work/npm/linux-$node/waxwing
    mkdir -p "${program%/*}"
    # The tool of this machine may not know the other processor. The profile `dist` has already
    # removed the symbols.
    strip -o "$program" "$binary" 2>/dev/null || cp "$binary" "$program"
    chmod 755 "$program"
    wheel
    deb
    image
done
npm_package
chart
(clients)
ls -lh "$out"
