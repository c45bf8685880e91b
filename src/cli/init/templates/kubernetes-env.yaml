            - { name: WAXWING_TLS_DERIVE, value: "true" }
            - { name: WAXWING_SECURITY_APP_FILE, value: /etc/waxwing-app/waxwing.app.toml }
            - { name: WAXWING_LISTEN_WEB, value: "0.0.0.0:7404" }
            - { name: WAXWING_WEB_NODE_CERT, value: "true" }
            # Pods in these networks may name the address of a client.
            - { name: WAXWING_WEB_PROXIES, value: "10.0.0.0/8,100.64.0.0/10,172.16.0.0/12,192.168.0.0/16,fc00::/7" }
