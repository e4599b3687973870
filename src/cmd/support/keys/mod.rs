//! What the commands for many keys share, such as `ls`, `cp` and `export`. They work with etcd too.
//!
//! | module | purpose |
//! |---|---|
//! | [`children`] | the rows of `ls` and `tree` |
//! | [`copy`] | the arguments and the output of `cp` and `mv` |
//! | [`deletion`] | asks before many keys are deleted |
//! | [`progress`] | progress bar, rate limit and Ctrl-C |
//! | [`text_diff`] | prints the differences between two values |
//! | [`undo`] | shows, confirms and reports the writes of `revert` and `backup restore` |

pub(crate) mod children;
pub(crate) mod copy;
pub(crate) mod deletion;
pub(crate) mod progress;
pub(crate) mod text_diff;
pub(crate) mod undo;
