# Rehearses a restore every day. It needs no member and no login, and it fails if the backup is stale or cannot be restored.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: raftkv-verify
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that hangs must not block all later ones.
      activeDeadlineSeconds: 21600
      backoffLimit: 1
      template:
        metadata:
          labels:
            app.kubernetes.io/name: raftkv
            app.kubernetes.io/component: verify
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
            - name: verify
              image: raftkv
              command: [raftkv, backup, verify, $(RAFTKV_BACKUP_TO), --max-age=2h]
              env:
                - { name: RAFTKV_BACKUP_KEY_FILE, value: /etc/raftkv-backup/backup.key }
              envFrom:
                - configMapRef: { name: raftkv }
                - secretRef: { name: raftkv-backup-env, optional: true }
              resources:
                requests: { cpu: 100m, memory: 512Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: scratch, mountPath: /tmp }
                - { name: backup-key, mountPath: /etc/raftkv-backup, readOnly: true }
          volumes:
            # The replay builds a copy of the data here.
            - name: scratch
              emptyDir: {}
            - name: backup-key
              secret: { secretName: raftkv-backup-key, defaultMode: 288 } # 0440
