//! What several kinds of offline work share.
//!
//! | module | purpose |
//! |---|---|
//! | [`new_directory`] | builds the data directory of a member of a new cluster |
//! | [`first_revision`] | chooses the revision at which that cluster begins |
//! | [`survivor`] | opens a directory of ours without changing it |
//! | [`own_files`] | checks that the log and the state belong to their directory |
//! | [`replay`] | applies the rest of a log to a state |
//! | [`disk_space`] | checks the free space before anything is written |
//! | [`data_paths`] | names the directories of a member |
//! | [`files`] | writes files durably |

pub(super) mod ancestors;
pub(super) mod data_paths;
pub(super) mod disk_space;
pub(super) mod files;
pub(super) mod first_revision;
pub(super) mod new_directory;
pub(super) mod own_files;
pub(super) mod replay;
pub(super) mod survivor;
