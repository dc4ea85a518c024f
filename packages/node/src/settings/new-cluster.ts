/**
 * `raftkv cluster start` gives --init only to the nodes of a cluster that it is creating. It says so with this private
 * variable, which spares them the wait for an existing cluster (R33).
 */
export const NEW_CLUSTER_VARIABLE = "RAFTKV_NEW_CLUSTER";
