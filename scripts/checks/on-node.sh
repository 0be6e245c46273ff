#!/usr/bin/env bash
# scripts/checks/on-node.sh MAJOR COMMAND...: runs the command with that version of Node, which npm installs below out/.
set -euo pipefail
if [[ $(node --version) != v$1.* ]]; then
  folder=$PWD/out/node-$1
  [[ -x $folder/node_modules/.bin/node ]] || npm install --prefix "$folder" --no-audit --no-fund --loglevel=error "node@$1" >&2
  PATH=$folder/node_modules/.bin:$PATH
  [[ $(node --version) == v$1.* ]] || { echo "on-node: Node $1 could not be installed" >&2 && exit 1; }
fi
# From Node 22 on, this saves each process a third of its start.
export NODE_COMPILE_CACHE=$PWD/out/compile-cache
exec "${@:2}"
