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
              # A snapshot gets its final name only after it has been verified. On a full volume the oldest snapshots
              # make room for it, but the newest one that is intact always stays.
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  rm -rf unverified .*.tmp
                  snapshots() { ls | grep -x '....-..-..T......Z[.]snap'; }
                  good=
                  until said=$(raftkv snapshot save unverified 2>&1); do
                    echo "$said"
                    case $said in *ENOSPC* | *EDQUOT*) ;; *) exit 1 ;; esac
                    for one in $(snapshots | sort -r); do
                      if [ -z "$good" ] && raftkv snapshot inspect "$one" > /dev/null; then good=$one; fi
                    done
                    oldest=$(snapshots | grep -vxF "$good" | head -n 1)
                    if [ -z "$oldest" ]; then echo "the volume has no room for two snapshots: enlarge it"; exit 1; fi
                    echo "the volume is full: deleting $oldest"
                    rm "$oldest"
                  done
                  raftkv snapshot inspect unverified
                  mv unverified "$(date -u +%Y-%m-%dT%H%M%SZ).snap"
                  sync .
                  snapshots | head -n "-$KEEP" | xargs rm -f
                  snapshots
              env:
                - { name: KEEP, value: "28" }
                - name: NAMESPACE
                  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
                - { name: RAFTKV_ENDPOINTS, value: "raftkv.$(NAMESPACE).svc:7401" }
                - { name: RAFTKV_CLIENT_DIR, value: /etc/raftkv }
              # The command obeys a RAFTKV_CLUSTER_ID in the members' ConfigMap.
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
