# Migrates the database. apply.sh waits for this job before it changes a node.
apiVersion: batch/v1
kind: Job
metadata:
  name: waxwing-migrate
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true, fsGroup: 65532, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: migrate
          image: "{{image}}"
          imagePullPolicy: {{policy}}
          args: [database, migrate, --cluster, "{{cluster}}", --app-file, /etc/waxwing-app/waxwing.app.toml]
          envFrom: [{ secretRef: { name: waxwing-variables } }]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: app, mountPath: /etc/waxwing-app, readOnly: true }
            - { name: credentials, mountPath: /etc/waxwing, readOnly: true }
      volumes:
        - { name: app, configMap: { name: waxwing-app } }
        - { name: credentials, secret: { secretName: waxwing, defaultMode: 0440 } }
