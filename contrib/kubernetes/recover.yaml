# Runs `raftkv recover` on the volume of the stopped member SURVIVOR. The kustomization leaves this Job out on purpose.
# docs/kubernetes.md shows how to give it the member, the image and the options.
apiVersion: batch/v1
kind: Job
metadata:
  name: recover
  labels: &labels
    app.kubernetes.io/name: raftkv
    app.kubernetes.io/component: recover
spec:
  backoffLimit: 0
  # A finished pod keeps its claim from being deleted, so a forgotten Job goes after a day.
  ttlSecondsAfterFinished: 86400
  template:
    metadata: { labels: *labels }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: recover
          image: raftkv
          command: [sh, -c, 'exec raftkv recover $OPTIONS "$@"', sh]
          # These settings must agree with those in statefulset.yaml.
          args:
            - --auto
            - --name=SURVIVOR
            - --initial-cluster=SURVIVOR=SURVIVOR.$(DOMAIN):7501
            - --data-dir=/var/lib/raftkv/data
            - --backup-key-file=/etc/raftkv-backup/backup.key
            - --listen-client=[::]:7401
            - --advertise-client=SURVIVOR.$(DOMAIN):7401
            - --cert-file=/etc/raftkv/cert.pem
            - --key-file=/etc/raftkv/key.pem
            - --listen-peer=[::]:7501
            - --advertise-peer=SURVIVOR.$(DOMAIN):7501
            - --peer-cert-file=/etc/raftkv/cert.pem
            - --peer-key-file=/etc/raftkv/key.pem
            - --peer-trusted-ca-file=/etc/raftkv/ca.pem
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: DOMAIN, value: members.$(NAMESPACE).svc }
          envFrom:
            - configMapRef: { name: raftkv }
            - secretRef: { name: raftkv-backup-env, optional: true }
          resources:
            requests: { cpu: 250m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raftkv }
            - { name: tls, mountPath: /etc/raftkv, readOnly: true }
            - { name: backup-key, mountPath: /etc/raftkv-backup, readOnly: true }
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: data-SURVIVOR } }
        - name: backup-key
          secret: { secretName: raftkv-backup-key, defaultMode: 288 } # 0440
        - name: tls
          secret: { secretName: raftkv-members, defaultMode: 288 } # 0440
