/**
 * `raftkv cluster start` gives --init only to the nodes of a cluster that it is creating. It also sets this private
 * variable, so that those nodes do not first wait for an existing cluster to contact them (R33).
 */
export const NEW_CLUSTER_VARIABLE = "RAFTKV_NEW_CLUSTER";
