# The sections in which nodes.yaml differs from scripts/deploy/kubernetes.yaml.
# begin image
          image: "{{image}}"
          imagePullPolicy: {{policy}} # Never: only an image that the host has
          envFrom: [{ secretRef: { name: waxwing-variables } }]
# end
# begin cluster secret
            - { name: WAXWING_CLUSTER_SECRET_FILE, value: /etc/waxwing/cluster.secret }
# end
# begin credentials
            - { name: WAXWING_TLS_DERIVE, value: "true" }
            - { name: WAXWING_SECURITY_APP_FILE, value: /etc/waxwing-app/waxwing.app.toml }
            - { name: WAXWING_LISTEN_WEB, value: "0.0.0.0:7404" }
            - { name: WAXWING_WEB_NODE_CERT, value: "true" }
            # Pods in these networks may name the address of a client.
            - { name: WAXWING_WEB_PROXIES, value: "10.0.0.0/8,100.64.0.0/10,172.16.0.0/12,192.168.0.0/16,fc00::/7" }
# end
# begin mounts
            - { name: app, mountPath: /etc/waxwing-app, readOnly: true }
            - { name: credentials, mountPath: /etc/waxwing, readOnly: true }
# end
# begin volumes
        - { name: app, configMap: { name: waxwing-app } }
        - name: credentials
          secret:
            secretName: waxwing
            defaultMode: 0440
# end
