# A restore mounts this volume beside each member's volume, so give it a storage class that all of their zones can use.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: raftkv-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 50Gi }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: raftkv-backup
spec:
  schedule: "17 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that hangs must not block all later backups.
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels:
            app.kubernetes.io/name: raftkv
            app.kubernetes.io/component: backup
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
            - name: backup
              image: raftkv
              # A snapshot gets its final name, and old ones are deleted, only after it has been verified.
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  rm -rf unverified
                  mkdir unverified
                  name=$(date -u +%Y-%m-%dT%H%M%SZ).snap
                  raftkv snapshot save "unverified/$name"
                  raftkv snapshot inspect "unverified/$name"
                  mv "unverified/$name" .
                  sync .
                  ls ????-??-??T??????Z.snap | head -n "-$KEEP" | xargs rm -f
                  ls *.snap
              env:
                - { name: KEEP, value: "28" }
                - name: NAMESPACE
                  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
                - { name: RAFTKV_ENDPOINTS, value: "raftkv.$(NAMESPACE).svc:7401" }
                - { name: RAFTKV_CLIENT_DIR, value: /etc/raftkv }
              # With RAFTKV_CLUSTER_ID, the snapshots of another cluster cannot displace the real ones.
              envFrom:
                - configMapRef: { name: raftkv, optional: true }
              resources:
                requests: { cpu: 100m, memory: 256Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: tls, mountPath: /etc/raftkv, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: raftkv-backups }
            - name: tls
              secret: { secretName: raftkv-client, defaultMode: 288 } # 0440
