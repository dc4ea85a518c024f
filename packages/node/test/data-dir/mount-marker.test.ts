import { expect } from "chai";
import { demandMounted } from "../../dist/data-dir/mount-marker.js";
import { scratchDirectory } from "../support/scratch-directory.js";

describe("demandMounted (R25)", () => {
  const directory = scratchDirectory();

  it("refuses a mount point of /etc/fstab only if a mount table shows that it is not mounted", () => {
    const fstab = `/dev/sdb1 ${directory.path} ext4 defaults 0 2`;
    const onlyRoot = "1 0 8:1 / / rw - ext4 /dev/sda1 rw";
    expect(() => demandMounted(directory.path, { fstab, mountinfo: onlyRoot }))
      .to.throw()
      .with.property("code", "NOT_MOUNTED");
    expect(() => demandMounted(directory.path, { fstab, mountinfo: "" })).not.to.throw();
  });
});
