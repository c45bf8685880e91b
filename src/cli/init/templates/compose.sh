mkdir -p data/a data/b data/c
cat >.env <<END
COMPOSE_PROJECT_NAME=$(echo 'waxwing-{{domain}}' | tr . -)
NODE_USER=$(id -u):$(id -g)
PROXY_FILES=$(cat applied/proxy/* | cksum | tr ' ' -)
END

if [ -e applied/nodes/database.url ]; then
    docker compose run --rm --no-deps -T a database migrate --cluster '{{cluster}}' \
        --app-file /etc/waxwing/waxwing.app.toml
fi
# A new node is not ready without the others, so all start together.
docker compose up --detach --no-recreate a b c
for node in a b c; do
    docker compose up --detach --no-deps --wait ${restart:+--force-recreate} $node
    docker compose exec -T $node /waxwing reload --quiet --pid 1
    docker compose exec -T $node /waxwing wait --quiet --members 3 --converged --timeout 60s
done
docker compose up --detach caddy
