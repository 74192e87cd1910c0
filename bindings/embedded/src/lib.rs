//! What the packages of PhotonDB for Node.js and Python share.
