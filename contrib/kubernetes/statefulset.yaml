apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raftkv
spec:
  serviceName: members
  # This number must match --initial-cluster. Scaling does not add or remove members.
  replicas: 3
  # A new cluster needs all of its members, so no pod may wait for another to become ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: raftkv
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftkv
        app.kubernetes.io/component: member
    spec:
      automountServiceAccountToken: false
      # Service links would add variables such as RAFTKV_PORT, which share their prefix with the node's settings.
      enableServiceLinks: false
      # On SIGTERM a node hands over leadership, finishes its writes and takes a checkpoint.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Two members on one machine would fail together. Remove this rule to try raftkv on a single machine.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftkv
                  app.kubernetes.io/component: member
      containers:
        - name: raftkv
          image: raftkv
          # The image runs `raftkv node start`. The same arguments form the cluster, resume it, and replace a lost volume.
          args:
            - --auto
            - --name=$(POD)
            - --initial-cluster=raftkv-0=raftkv-0.$(DOMAIN):7501,raftkv-1=raftkv-1.$(DOMAIN):7501,raftkv-2=raftkv-2.$(DOMAIN):7501
            # The data is in a subdirectory of the volume, so that a restore can set the old data aside.
            - --data-dir=/var/lib/raftkv/data
            - --history-keep-ms=1h
            # The location is RAFTKV_BACKUP_TO in the ConfigMap. With this flag, a node refuses to start without one.
            - --backup-key-file=/etc/raftkv-backup/backup.key
            - --backup-verify-ms=1d
            # [::] stands for every address of the pod, in IPv4 and in IPv6.
            - --listen-client=[::]:7401
            - --advertise-client=$(POD).$(DOMAIN):7401
            - --cert-file=/etc/raftkv/cert.pem
            - --key-file=/etc/raftkv/key.pem
            - --client-cert-auth
            - --trusted-ca-file=/etc/raftkv/ca.pem
            # A new or restored cluster begins with authentication on, and with the user root. An existing one stays as it is.
            - --initial-auth
            - --listen-peer=[::]:7501
            - --advertise-peer=$(POD).$(DOMAIN):7501
            - --peer-cert-file=/etc/raftkv/cert.pem
            - --peer-key-file=/etc/raftkv/key.pem
            - --peer-trusted-ca-file=/etc/raftkv/ca.pem
            # The kubelet has no client certificate, so the probes use this address. It gives no access to keys.
            - --listen-metrics=[::]:7601
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: DOMAIN, value: members.$(NAMESPACE).svc }
            # These variables are for the command, as in `kubectl exec raftkv-0 -- raftkv status`.
            - { name: RAFTKV_ENDPOINTS, value: "$(POD).$(DOMAIN):7401" }
            - { name: RAFTKV_CLIENT_DIR, value: /etc/raftkv }
          # The ConfigMap holds the backup's location and any further settings. A role makes the Secret needless.
          envFrom:
            - configMapRef: { name: raftkv }
            - secretRef: { name: raftkv-backup-env, optional: true }
          ports:
            - { name: client, containerPort: 7401 }
            - { name: peer, containerPort: 7501 }
            - { name: metrics, containerPort: 7601 }
          # A node answers nothing until it has read its log. This probe allows ten minutes for that.
          startupProbe:
            httpGet: { path: /health, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # /health does not depend on the other members, so the loss of a majority restarts no pod.
          livenessProbe:
            httpGet: { path: /health, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A pod is ready once its member votes and the live voters have reached it, so an update cannot stop the next too early.
          readinessProbe:
            httpGet: { path: /reached, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # The node sizes its caches to the memory limit. A CPU limit is left out, because throttling delays heartbeats.
          resources:
            requests: { cpu: 250m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raftkv }
            - { name: tls, mountPath: /etc/raftkv, readOnly: true }
            - { name: backup-key, mountPath: /etc/raftkv-backup, readOnly: true }
      volumes:
        - name: backup-key
          secret: { secretName: raftkv-backup-key, defaultMode: 288 } # 0440
        - name: tls
          secret: { secretName: raftkv-members, defaultMode: 288 } # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
